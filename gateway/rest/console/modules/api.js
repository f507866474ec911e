// Calls of the public REST API.

import {format, parse, plain} from './json.js';

// urlOf resolves a path against the page's URL without its credentials, because fetch rejects a URL that contains any.
export const urlOf = path => new URL(path, location.origin + location.pathname).href;

// The status stream and the feed reconnect alike.
export const retryMillis = 1000, silenceMillis = 10000;
export const notResponding = 'The gateway is not responding; reconnecting';

// userOf converts the tree of a user. The group stays text and the attributes a tree. In the feed, a deleted user has
// only an id.
export const userOf = tree => ({id: plain(tree.get('id')), name: plain(tree.get('name')) ?? '', email: plain(tree.get('email')) ?? '',
  group: tree.get('group') ?? '', attributes: tree.get('attributes') ?? new Map(), ...plain(tree.get('meta'))});

// failure returns the error for a problem response.
export const failure = problem => Object.assign(
  new Error([problem.detail, ...(problem.errors ?? []).map(e => `${e.field}: ${e.detail}`)].join('; ')),
  {status: problem.status, code: problem.code, position: problem.position, reason: problem.errors?.[0]?.detail,
    element: problem.code === 'not_unique' ? problem.errors?.[1]?.field : undefined,
    field: problem.code === 'exists' ? 'id' : problem.errors?.[0]?.field});

// send calls the gateway, and throws on an error response. The Tandem-Page header proves to the gateway that the
// request is not from another site, even if a proxy has replaced the Host header.
export const send = async (method, path, {body, headers, signal} = {}) => {
  const unanswered = () => { throw new Error('The gateway is not responding'); };
  const response = await fetch(urlOf(path), {method, body, signal, cache: 'no-store',
    headers: {'Tandem-Page': 'console', ...body && {'Content-Type': 'application/json'}, ...headers}}).catch(unanswered);
  const text = await response.text().catch(unanswered);
  if (response.ok) return {body: text ? parse(text) : null, headers: response.headers};
  if (!response.headers.get('Content-Type')?.startsWith('application/problem+json')) {
    throw new Error(`A proxy responded ${response.status} ${response.statusText}`);
  }
  throw Object.assign(failure(JSON.parse(text)), {retryAfter: response.headers.get('Retry-After')});
};

export const request = (method, path, options) => send(method, 'api/user/' + path, options);

// queryOf encodes the parameters that have a value.
export const queryOf = parameters => '?' + new URLSearchParams(Object.entries(parameters).filter(([, value]) => value));

// quote writes a text for a filter. It escapes what looks like a wildcard, or the gateway would warn of a filter that
// nobody has typed.
export const quote = value => JSON.stringify(value).replaceAll('*', '\\u002a').replaceAll('%', '\\u0025');

const maxAttempts = 3, maxLimit = 1000;

// repeated repeats a request when the gateway asks for that, as it does while other scans take its capacity.
const repeated = async (method, path, options) => {
  for (let attempt = 1; ; attempt++) {
    try {
      return await request(method, path, options);
    } catch (e) {
      if (!e.retryAfter || attempt === maxAttempts) throw e;
      await new Promise(resolve => setTimeout(resolve, 1000 * e.retryAfter));
    }
  }
};
const read = (path, signal) => repeated('GET', path, {signal});

// sourceOf says what has served a query with a condition or an order, and why if that was a scan.
const sourceOf = headers => {
  const reason = headers.get('Tandem-Scan')?.replace(/^\w+; /, '');
  if (reason) return `This query scans: ${decodeURIComponent(reason)}.`;
  return {unique: 'Found by lookups.', index: 'Found by an index.'}[headers.get('Tandem-Source')] ?? '';
};

// readUsers returns the wanted number of users after a cursor, or all that are left, and the next cursor. That is null
// at the end. It may need several requests, because a gateway limits its pages.
export const readUsers = async (parameters, cursor, wanted, signal) => {
  const users = [];
  let warning = '', source = '';
  while (cursor !== null && users.length < wanted) {
    const query = queryOf({...parameters, limit: Math.min(wanted - users.length, maxLimit)});
    const {body, headers} = await read(`${query}&after=${encodeURIComponent(cursor)}`, signal);
    users.push(...body.map(userOf));
    warning = headers.get('Tandem-Warning') ?? warning;
    source = sourceOf(headers);
    cursor = new URLSearchParams(headers.get('Link')?.match(/<[^>?]*(\?[^>]*)>; rel="next"/)?.[1]).get('after');
  }
  return {users, next: cursor, warning, source};
};

export const countUsers = async (query, signal) => plain((await read('count' + queryOf(query), signal)).body).count;

// readUser takes the ETag from the body, because a proxy that compresses a response marks the header's as weak, which
// If-Match would never accept.
export const readUser = async (id, hasPrivate = false) => {
  const [user] = (await read(queryOf({id, include: hasPrivate ? 'meta,private' : 'meta'}))).body.map(userOf);
  if (!user) throw Object.assign(new Error(`user ${id} not found`), {status: 404});
  return {...user, hasPrivate};
};

// writeInBatch sends one write as a batch, which has its condition in the body. In a URL, a filter's values would reach
// the logs of proxies, even private ones.
const writeInBatch = async (op, user, {etag, filter}) => {
  const line = parse(JSON.stringify({op, if_match: etag, if: filter})).set('user', user);
  const {body} = await repeated('POST', 'batch', {body: format(line), headers: {'Content-Type': 'application/x-ndjson'}});
  if (body.has('problem')) throw failure(plain(body.get('problem')));
};

// updateUser and deleteUser take an ETag or a filter as their condition.
export const updateUser = (tree, condition) => condition.etag
  ? request('PUT', '', {body: format(tree), headers: {'If-Match': condition.etag}}) : writeInBatch('update', tree, condition);

// Migrated users can have these ids, which do not work in a path.
const legacyIDs = ['.', '..', 'changes'];

export const deleteUser = (id, condition) => condition.etag && !legacyIDs.includes(id)
  ? repeated('DELETE', encodeURIComponent(id), {headers: {'If-Match': condition.etag}})
  : writeInBatch('delete', parse(JSON.stringify({id})), condition);
