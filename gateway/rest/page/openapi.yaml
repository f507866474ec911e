# The REST interface of a Tandem gateway. This file is kept by hand; tests hold every request and every answer of the
# gateway's own tests to it, and every route.
openapi: 3.1.0
info:
  title: Tandem
  version: "1"
  license: {name: Apache License 2.0, identifier: Apache-2.0}
  summary: Users over REST, each kept by two nodes.
  description: |
    Every answer is linearizable, and is there within 250 ms, whatever becomes of one node.

    - Every GET may be a HEAD. OPTIONS names the methods of a resource. Under `/api` a trailing slash makes
      no difference.
    - Every answer has `X-Request-Id`, the client's own if it sent one, and `Tandem-Nodes-Touched`.
    - Errors are problems (RFC 9457) that name every field and every parameter that is wrong.
    - An answer of more than 1 KiB is compressed with gzip for clients that accept it.
    - `traceparent` (W3C Trace Context) is kept with what the log says of a request.

    The examples run as they stand, from top to bottom: begin with *Create a user*.
servers:
  - {url: ./, description: this gateway}
# without tokens a gateway asks for none
security: [{}, {token: []}, {browser: []}]
tags:
  - {name: users, description: "A user is `id`, `name`, `email` and `group`."}
  - {name: operators, description: Health and metrics of this gateway.}
  - {name: console, description: The page for operators and what it loads.}

paths:
  /api/user:
    post:
      tags: [users]
      operationId: createUser
      summary: Create a user
      description: "Without an `id` the gateway makes a UUID."
      parameters:
        - {$ref: "#/components/parameters/IfMatch"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewUser"}
            example: {id: 13AE742, name: Ada Lovelace, email: ada@example.org, group: 7}
      responses:
        "201":
          description: "It was created. With `Prefer: return=minimal` without the user."
          headers:
            ETag: {$ref: "#/components/headers/ETag"}
            Location: {description: The user's own URL., schema: {type: string, format: uri-reference}}
            Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
          content: {application/json: {schema: {$ref: "#/components/schemas/User"}}}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Slow"}
        "409": {$ref: "#/components/responses/Exists"}
        "412": {$ref: "#/components/responses/Unmet"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/NotJSON"}
        "422": {$ref: "#/components/responses/Unfit"}
        "429": {$ref: "#/components/responses/TooMany"}
        "500": {$ref: "#/components/responses/Bug"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      tags: [users]
      operationId: updateUser
      summary: Change some fields of a user
      description: Fields that are absent stay as they are. PATCH does the same with the id in the URL.
      parameters:
        - {$ref: "#/components/parameters/IfMatch"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Update"}
            example: {id: 13AE742, email: ada@lovelace.example}
      responses:
        "200": {$ref: "#/components/responses/Changed"}
        "204": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/Missing"}
        "408": {$ref: "#/components/responses/Slow"}
        "412": {$ref: "#/components/responses/Unmet"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/NotJSON"}
        "422": {$ref: "#/components/responses/Unfit"}
        "429": {$ref: "#/components/responses/TooMany"}
        "500": {$ref: "#/components/responses/Bug"}
        "503": {$ref: "#/components/responses/Unavailable"}
    get:
      tags: [users]
      operationId: listUsers
      summary: List users
      description: |
        In a stable order. A page at a great offset costs no more than the first. To walk through all users begin with
        an empty `after` and follow `rel="next"` of the `Link` header: no insert shifts such a walk. While users are
        deleted a page may have fewer than `limit`: only a page without `rel="next"` is the last.
      parameters:
        - name: offset
          in: query
          description: How many users to pass over.
          schema: {type: integer, format: int64, minimum: 0}
        - name: limit
          in: query
          description: How many to give; 100 if absent.
          schema: {type: integer, minimum: 1, maximum: 1000}
          example: 10
        - name: after
          in: query
          description: "A cursor from a `Link` header, or nothing to begin a walk. Not together with `offset`."
          allowEmptyValue: true
          schema: {type: string}
        - name: id
          in: query
          description: |
            Instead of a page, the users with these ids, at most 100, in this order; who is not there is left out. Each is
            read by itself. Not together with the others.
          schema: {type: array, maxItems: 100, items: {$ref: "#/components/schemas/ID"}}
        - {$ref: "#/components/parameters/IfMatch"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: A page of users.
          headers:
            Link: {description: "Pages (RFC 8288): first, prev, next, last.", schema: {type: string}}
            X-Total-Count: {description: How many users there are., schema: {type: integer}}
          content:
            application/json:
              schema: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/User"}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}
        "500": {$ref: "#/components/responses/Bug"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /api/user/count:
    get:
      tags: [users]
      operationId: countUsers
      summary: Count the users
      parameters:
        - {$ref: "#/components/parameters/IfMatch"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: How many there are, each once.
          content:
            application/json:
              schema:
                type: object
                required: [count]
                properties: {count: {type: integer, minimum: 0}}
                additionalProperties: false
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}
        "500": {$ref: "#/components/responses/Bug"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /api/user/batch:
    post:
      tags: [users]
      operationId: changeUsers
      summary: Many writes at once
      description: |
        A line of JSON for each write: `op` is `create`, `update` or `delete`, `user` what a POST, a PUT or a DELETE would
        name, and `if_match` and `if_none_match` are its preconditions. At most 1,000 lines and 4 MiB. It is no
        transaction: each line is done or refused by itself, and those about the same user one after the other.

        The answer has a line for each, in the same order: `status`, `id`, `etag`, and `problem` where there is one. Ask
        again for lines with 503 only. A batch with an `Idempotency-Key` is refused (400).
      requestBody:
        required: true
        content:
          application/x-ndjson:
            schema: {$ref: "#/components/schemas/Line"}
            example: |
              {"op":"create","user":{"name":"Grace Hopper","email":"grace@example.org","group":7}}
              {"op":"create","user":{"name":"Alan Turing","email":"alan@example.org","group":8}}
      responses:
        "200":
          description: What became of each line.
          content: {application/x-ndjson: {schema: {$ref: "#/components/schemas/LineAnswer"}}}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Slow"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/NotJSON"}
        "429": {$ref: "#/components/responses/TooMany"}
        "500": {$ref: "#/components/responses/Bug"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /api/user/{id}:
    parameters:
      - name: id
        in: path
        required: true
        schema: {$ref: "#/components/schemas/ID"}
        example: 13AE742
    get:
      tags: [users]
      operationId: getUser
      summary: Read a user
      parameters:
        - {$ref: "#/components/parameters/IfMatch"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: The user.
          headers: {ETag: {$ref: "#/components/headers/ETag"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/User"}}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "404": {$ref: "#/components/responses/Missing"}
        "412": {$ref: "#/components/responses/Unmet"}
        "422": {$ref: "#/components/responses/Unfit"}
        "429": {$ref: "#/components/responses/TooMany"}
        "500": {$ref: "#/components/responses/Bug"}
        "503": {$ref: "#/components/responses/Unavailable"}
    patch:
      tags: [users]
      operationId: patchUser
      summary: Change some fields of a user by a merge patch
      description: "RFC 7396. `null` would take a field away, which every user has: 422."
      parameters:
        - {$ref: "#/components/parameters/IfMatch"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/merge-patch+json:
            schema: {$ref: "#/components/schemas/Patch"}
            example: {group: 8}
      responses:
        "200": {$ref: "#/components/responses/Changed"}
        "204": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/Missing"}
        "408": {$ref: "#/components/responses/Slow"}
        "412": {$ref: "#/components/responses/Unmet"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/NotJSON"}
        "422": {$ref: "#/components/responses/Unfit"}
        "429": {$ref: "#/components/responses/TooMany"}
        "500": {$ref: "#/components/responses/Bug"}
        "503": {$ref: "#/components/responses/Unavailable"}
    delete:
      tags: [users]
      operationId: deleteUser
      summary: Delete a user
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/IfMatch"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/Missing"}
        "412": {$ref: "#/components/responses/Unmet"}
        "422": {$ref: "#/components/responses/Unfit"}
        "429": {$ref: "#/components/responses/TooMany"}
        "500": {$ref: "#/components/responses/Bug"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /livez:
    get:
      tags: [operators]
      operationId: live
      summary: Does this gateway run?
      security: []
      responses:
        "200":
          description: It does.
          content: {application/json: {schema: {type: object, properties: {live: {const: true}}, required: [live]}}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "412": {$ref: "#/components/responses/Unmet"}
  /readyz:
    get:
      tags: [operators]
      operationId: ready
      summary: Should a load balancer send requests to this gateway?
      parameters:
        - {$ref: "#/components/parameters/Verbose"}
      security: []
      responses:
        "200": {$ref: "#/components/responses/Health"}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "412": {$ref: "#/components/responses/Unmet"}
        "503": {$ref: "#/components/responses/Health"}
  /healthz:
    get:
      tags: [operators]
      operationId: healthy
      summary: Is this gateway ready, and does it reach the leader of every shard?
      parameters:
        - {$ref: "#/components/parameters/Verbose"}
      security: []
      responses:
        "200": {$ref: "#/components/responses/Health"}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "412": {$ref: "#/components/responses/Unmet"}
        "503": {$ref: "#/components/responses/Health"}
  /metrics:
    get:
      tags: [operators]
      operationId: metrics
      summary: Metrics for Prometheus
      parameters:
        - name: name[]
          in: query
          description: Only metrics of these names.
          schema: {type: array, items: {type: string}}
      responses:
        "200": {description: In Prometheus' text format., content: {text/plain: {schema: {type: string}}}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}
  /status:
    get:
      tags: [operators]
      operationId: status
      summary: How the cluster is, as the console shows it
      responses:
        "200": {description: "What is wrong, the nodes, the shards, changes of views, and rates.", content: {application/json: {schema: {type: object}}}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /status/events:
    get:
      tags: [console]
      operationId: statusEvents
      summary: What /status answers, twice a second
      responses:
        "200": {description: "Server-sent events without an end: try `curl -N`, not this page.", content: {text/event-stream: {schema: {type: string}}}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}
  /purge/{id}:
    parameters:
      - {name: id, in: path, required: true, description: Any name that no earlier purge has had., schema: {type: string, pattern: "^[A-Za-z0-9_-]{1,64}$"}, example: 13AE742}
    put:
      tags: [operators]
      operationId: purge
      summary: Remove deleted users from the files of all nodes
      description: |
        Each node starts a purge when it first sees the id. Repeat the request until no node is `running`, which takes
        at least 20 s; `gateway purge` does that. A node that is `purged` has nothing in its files that was deleted or
        overwritten before the first request. Needs the role `admin`.
      responses:
        "200":
          description: How far each node is.
          content:
            application/json:
              schema:
                type: object
                required: [nodes]
                properties:
                  nodes:
                    type: array
                    items:
                      type: object
                      required: [name, state]
                      properties:
                        name: {type: string}
                        state: {enum: [running, purged, failed, unreachable]}
                        detail: {type: string, description: "The current step, or what went wrong."}
                        notCovered: {type: array, items: {type: string}, description: Paths on the node that may hold deleted users and that no purge touches.}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/TooMany"}
  /:
    get:
      tags: [console]
      operationId: console
      summary: The console
      responses:
        "200": {description: The page., content: {text/html: {schema: {type: string}}}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}
  /console.css:
    get:
      tags: [console]
      operationId: consoleStyle
      summary: Its style
      responses:
        "200": {description: The file., content: {text/css: {schema: {type: string}}}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}
  /console.js:
    get:
      tags: [console]
      operationId: consoleScript
      summary: Its script
      responses:
        "200": {description: The file., content: {text/javascript: {schema: {type: string}}}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}
  /icon.svg:
    get:
      tags: [console]
      operationId: consoleIcon
      summary: Its icon
      responses:
        "200": {description: The file., content: {image/svg+xml: {schema: {type: string}}}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "401": {$ref: "#/components/responses/Unknown"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}
  /openapi.yaml:
    get:
      tags: [operators]
      operationId: descriptionAsYAML
      summary: This description
      security: []
      responses:
        "200": {description: OpenAPI 3.1., content: {application/yaml: {schema: {type: string}}}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}
  /openapi.json:
    get:
      tags: [operators]
      operationId: descriptionAsJSON
      summary: This description as JSON
      security: []
      responses:
        "200": {description: OpenAPI 3.1., content: {application/json: {schema: {type: object}}}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}
  /docs:
    get:
      tags: [operators]
      operationId: docs
      summary: This page
      security: []
      responses:
        "200": {description: The page., content: {text/html: {schema: {type: string}}}}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}
  /docs/{file}:
    get:
      tags: [operators]
      operationId: docsFile
      summary: What this page is made of
      parameters:
        - {name: file, in: path, required: true, schema: {type: string}, example: swagger-ui.css}
      security: []
      responses:
        "200": {description: The file.}
        "304": {$ref: "#/components/responses/Same"}
        "400": {$ref: "#/components/responses/Malformed"}
        "404": {$ref: "#/components/responses/Missing"}
        "412": {$ref: "#/components/responses/Unmet"}
        "429": {$ref: "#/components/responses/TooMany"}

components:
  securitySchemes:
    token: {type: http, scheme: bearer, description: "A token of the gateway's file, or a JWT."}
    browser: {type: http, scheme: basic, description: "The token as the password, with any name."}
  schemas:
    ID:
      description: "Case-sensitive. `count` is a path of its own. Only users migrated from data format 2 have the ids
        `changes`, `.` and `..`: they cannot be created, and are read with `?id=`."
      type: string
      pattern: ^[A-Za-z0-9._~-]{1,128}$
      not: {enum: [count]}
    NewID: {$ref: "#/components/schemas/ID", not: {enum: [., .., changes]}}
    Text:
      description: "Unicode; `name` and `email` have at most 16,384 bytes of UTF-8 together."
      type: string
      maxLength: 16384
    Group: {type: integer, format: int64}
    Fields:
      type: object
      properties:
        id: {$ref: "#/components/schemas/ID"}
        name: {$ref: "#/components/schemas/Text"}
        email: {$ref: "#/components/schemas/Text"}
        group: {$ref: "#/components/schemas/Group"}
      additionalProperties: false
    User: {$ref: "#/components/schemas/Fields", required: [id, name, email, group]}
    NewUser:
      $ref: "#/components/schemas/Fields"
      required: [name, email, group]
      properties: {id: {$ref: "#/components/schemas/NewID"}}
    Update: {$ref: "#/components/schemas/Fields", required: [id]}
    Patch: {$ref: "#/components/schemas/Fields", minProperties: 0}
    Line:
      description: A line of a batch.
      type: object
      required: [op, user]
      properties:
        op: {enum: [create, update, delete]}
        user: {$ref: "#/components/schemas/Fields"}
        if_match: {type: string, description: As the header If-Match.}
        if_none_match: {type: string, description: As the header If-None-Match.}
      additionalProperties: false
    LineAnswer:
      description: A line of the answer to a batch.
      type: object
      required: [status]
      properties:
        status: {type: integer}
        id: {$ref: "#/components/schemas/ID"}
        etag: {type: string}
        problem: {$ref: "#/components/schemas/Problem"}
      additionalProperties: false
    Problem:
      description: RFC 9457.
      type: object
      required: [type, title, status, detail]
      properties:
        type: {const: about:blank}
        title: {type: string}
        status: {type: integer, minimum: 400, maximum: 599}
        detail: {type: string, minLength: 1}
        errors:
          description: Every field, or every parameter, that is wrong.
          type: array
          minItems: 1
          items:
            type: object
            required: [field, detail]
            properties: {field: {type: string}, detail: {type: string, minLength: 1}}
            additionalProperties: false
      additionalProperties: false
    Readiness:
      type: object
      required: [ready, nodes, shards_without_leader]
      properties:
        ready: {type: boolean}
        checks:
          description: Those that do not hold, or all.
          type: array
          items:
            type: object
            required: [name, ok]
            properties: {name: {type: string}, ok: {type: boolean}, reason: {type: string}}
        nodes:
          type: object
          additionalProperties:
            type: object
            required: [up]
            properties: {up: {type: boolean}, reason: {type: string}, refused: {type: string}, lacks: {type: string}}
        shards_without_leader: {type: integer, minimum: 0}
      additionalProperties: false
  headers:
    ETag: {description: The user's version. It is opaque; no other version and no newer cluster has the same., schema: {type: string}}
    PreferenceApplied: {description: The preference that was followed., schema: {type: string}}
  parameters:
    IfMatch:
      name: If-Match
      in: header
      description: "Only if the user has one of these versions; `*` for any."
      schema: {type: string}
    IfNoneMatch:
      name: If-None-Match
      in: header
      description: "Only if the user has none of these versions; `*` if there is no such user."
      schema: {type: string}
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: |
        A text of your own, as a UUID. The same write of the same user with the same key is done once within 10 s, and
        answered as it was; another one is refused (422).
      schema: {type: string, minLength: 1, maxLength: 257}
    Prefer:
      name: Prefer
      in: header
      description: "`return=minimal` leaves the user out of the answer (RFC 7240)."
      schema: {type: string}
    Verbose: {name: verbose, in: query, description: Lists all checks., allowEmptyValue: true, schema: {type: string}}
  responses:
    Changed:
      description: It was changed; this is the whole user now.
      headers:
        ETag: {$ref: "#/components/headers/ETag"}
        Content-Location: {description: The user's own URL., schema: {type: string, format: uri-reference}}
      content: {application/json: {schema: {$ref: "#/components/schemas/User"}}}
    Done:
      description: It was done.
      headers: {Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}}
    Same: {description: Nothing has changed since the version that `If-None-Match` names.}
    Health:
      description: What this gateway knows of its nodes.
      content: {application/json: {schema: {$ref: "#/components/schemas/Readiness"}}}
    Malformed:
      description: The body is no JSON, or a parameter or a header is wrong.
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Unknown:
      description: No token that holds; only where the gateway wants one.
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
      headers: {WWW-Authenticate: {description: What is expected., schema: {type: string}}}
    Forbidden:
      description: "The token's role does not allow it, or a page of another origin asks."
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Missing:
      description: There is none.
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Slow:
      description: The request has not arrived whole in 10 s.
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Exists:
      description: A user has this id already.
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Unmet:
      description: "A precondition does not hold; `ETag` has the version that is there."
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    TooLarge:
      description: The body is too large.
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    NotJSON:
      description: The body has another type.
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Unfit:
      description: Fields that are wrong.
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    TooMany:
      description: |
        This client's address asks too often, or has too many connections; only where the gateway has limits for that.
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
      headers: {Retry-After: {description: Seconds., schema: {type: integer}}}
    Bug:
      description: A bug of the gateway or of a node; the log says more.
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Unavailable:
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
      description: |
        It could not be answered in time. The detail says why, and whether a write may have been done all the same.
        Under overload, a retry that ignores `Retry-After` may wait for some seconds for its own 503.
      headers: {Retry-After: {description: Seconds., schema: {type: integer}}}
