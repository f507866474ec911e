# Mutual TLS between nodes and gateways, and tokens for clients. docs/kubernetes.md creates the secrets.
resources: [../../kubernetes]
patches:
  - target: {kind: StatefulSet, name: db}
    patch: |
      - op: add # at the end, because a variable can refer only to earlier ones
        path: /spec/template/spec/containers/0/env/-
        value: {name: TANDEM_CERTS, value: /certs/$(TANDEM_NAME)}
      - op: add # the whole volume, because a renewal empties a mount with subPathExpr
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: certs, mountPath: /certs}
      - op: add
        path: /spec/template/spec/volumes
        value:
          - name: certs
            projected:
              defaultMode: 0400
              sources: # one for each node; if the secrets have a file named revoked, list that too
                - secret:
                    name: tandem-db-0
                    items:
                      - {key: ca.crt, path: db-0/ca.crt}
                      - {key: tls.crt, path: db-0/tls.crt}
                      - {key: tls.key, path: db-0/tls.key}
                - secret:
                    name: tandem-db-1
                    items:
                      - {key: ca.crt, path: db-1/ca.crt}
                      - {key: tls.crt, path: db-1/tls.crt}
                      - {key: tls.key, path: db-1/tls.key}
                - secret:
                    name: tandem-db-2
                    items:
                      - {key: ca.crt, path: db-2/ca.crt}
                      - {key: tls.crt, path: db-2/tls.crt}
                      - {key: tls.key, path: db-2/tls.key}
  - target: {kind: Deployment, name: gateway}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: TANDEM_CERTS, value: /certs}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: TANDEM_TOKENS, value: /tokens/tokens}}
      - {op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: {name: certs, mountPath: /certs}}
      - {op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: {name: tokens, mountPath: /tokens}}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: certs, secret: {secretName: tandem-gateway, defaultMode: 0400}}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: tokens, secret: {secretName: tandem-tokens, defaultMode: 0400}}
