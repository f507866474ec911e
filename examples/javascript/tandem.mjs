// A client for Tandem's REST API, for Node.js 18 or later. Copy this file into your program.
//
// Share one Tandem among all requests. It keeps its connections, and retries each write so that it executes at most
// once. It reads TANDEM_GATEWAY, and TANDEM_TOKEN or else TANDEM_TOKEN_FILE. For HTTPS with your own CA, set
// NODE_EXTRA_CA_CERTS.
import {randomUUID} from 'node:crypto';
import {readFileSync} from 'node:fs';
import {env} from 'node:process';

/**
 * @typedef {Record<string, any>} Json
 * @typedef {{status: number, headers: Headers, body: string}} Reply
 * @typedef {{key: string, stamp: string, deadline: number, gateway: number, failovers: number, mayHaveRun: boolean}}
 *   Call What all attempts share.
 */

const USERS = '/api/user';
const STAMP_REUSE_MS = 2000; // a stamp lasts 8 s, which leaves 6 for retries
const ATTEMPT_TIMEOUT_MS = 10000; // the gateway responds within 9 s
const SCAN_TIMEOUT_MS = 32000; // but a list or a count may scan for 30 s
const MAY_YET_HOLD = 'the condition does not hold, but may do so when a delayed attempt at the write arrives';

/** Branch on `code`. After "uncertain", the write may have been executed, so read the user to find out. */
export class TandemError extends Error {
  /**
   * @param {number} status @param {string} code @param {string} detail
   * @param {{field: string, detail: string}[]} errors The invalid fields or parameters.
   */
  constructor(status, code, detail, errors = []) {
    super(`${code}: ${detail}` + errors.map(error => `; ${error.field}: ${error.detail}`).join(''));
    this.status = status;
    this.code = code;
    this.errors = errors;
  }
}

/**
 * Returns text as a value or key for a filter. Untrusted text must get there in no other way.
 * @param {string} text
 */
export function quote(text) {
  return JSON.stringify(String(text));
}

/**
 * In a path, anything else could select another route.
 * @param {unknown} text
 */
export function isId(text) {
  if (typeof text !== 'string') return false;
  return /^[A-Za-z0-9._~-]{1,128}$/.test(text) && !['count', 'changes', '.', '..'].includes(text);
}

export class Tandem {
  /**
   * `url` may list several gateways, with commas. With `withPrivate`, users include their private attributes.
   * A call tries each gateway once, and then retries for `retryForMs`.
   * @param {{url?: string, token?: string, withPrivate?: boolean, retryForMs?: number}} options
   */
  constructor({url = env.TANDEM_GATEWAY, token = env.TANDEM_TOKEN, withPrivate = false, retryForMs = 15000} = {}) {
    this._urls = (url || 'http://127.0.0.1:8080').split(/[\s,]+/).filter(Boolean).map(one => one.replace(/\/+$/, ''));
    if (this._urls.length === 0 || !this._urls.every(one => /^https?:\/\//i.test(one))) {
      throw new TypeError("each gateway's URL must begin with http:// or https://");
    }
    this._gateway = 0; // where the next call begins
    this._token = token?.trim();
    this._tokenFile = this._token ? undefined : env.TANDEM_TOKEN_FILE;
    this._include = withPrivate ? 'meta,private' : 'meta';
    this._retryForMs = retryForMs;
    this._stamp = {value: 'new', until: 0}; // the latest one, and until when to use it
  }

  /**
   * Returns the user, or null if there is none. The id may be untrusted.
   * @param {string} id
   */
  async get(id) {
    try {
      return userOf(await this.request('GET', `${userPath(id)}?include=${this._include}`));
    } catch (error) {
      if (hasCode(error, 'user_not_found')) return null;
      throw error;
    }
  }

  /**
   * Yields all users that match, page by page. Build the filter with quote.
   * @param {string | null} filter
   * @param {Record<string, string>} parameters
   * @returns {AsyncGenerator<Json>}
   */
  async* find(filter = null, parameters = {}) {
    let query = queryOf({after: '', include: this._include, filter, ...parameters});
    while (query) {
      const page = await this.request('GET', USERS + query);
      for (const user of JSON.parse(page.body)) yield {attributes: {}, ...user};
      query = page.headers.get('Link')?.match(/<[^>?]*(\?[^>]*)>; rel="next"/)?.[1] ?? '';
    }
  }

  /** @param {Json} user */
  async create(user) {
    return userOf(await this.request('POST', `${USERS}?include=${this._include}`, user));
  }

  /**
   * Applies a patch, which may have "increment", "add" and "remove". Returns the user, or null if there is none.
   *
   * The condition is a filter, so build it with quote. Unless it holds, the error is "precondition_failed".
   * @param {string} id @param {Json} patch @param {string | null} condition
   */
  async patch(id, patch, condition = null) {
    try {
      const path = userPath(id) + queryOf({include: this._include, if: condition});
      return userOf(await this.request('PATCH', path, patch));
    } catch (error) {
      if (hasCode(error, 'user_not_found')) return null;
      throw error;
    }
  }

  /**
   * Applies the patch that decide(user) returns, if any, to a user that this client has read.
   *
   * If the user has changed meanwhile, it is read again, and decide runs again.
   * Returns the user as the patch left it, or as decide last saw it. Returns null if it was deleted.
   * @param {Json | null} user
   * @param {(user: Json) => Json | null | Promise<Json | null>} decide
   */
  async update(user, decide) {
    const began = performance.now();
    while (user) {
      const patch = await decide(user);
      if (!patch) break;
      try {
        const path = `${userPath(user.id)}?include=${this._include}`;
        return userOf(await this.request('PATCH', path, patch, {'If-Match': user.meta.etag}));
      } catch (error) {
        if (!hasCode(error, 'precondition_failed') || performance.now() - began > this._retryForMs) throw error;
      }
      await sleep(Math.random() * Math.min(performance.now() - began, 1000)); // spreads competing writers out
      user = await this.get(user.id);
    }
    return user;
  }

  /**
   * Returns whether there was such a user. The id may be untrusted. The condition is as for patch.
   * @param {string} id @param {string | null} condition
   */
  async delete(id, condition = null) {
    try {
      await this.request('DELETE', userPath(id) + queryOf({if: condition}));
      return true;
    } catch (error) {
      if (hasCode(error, 'user_not_found')) return false;
      throw error;
    }
  }

  /**
   * Deletes a user for good, even one that was deleted earlier. After an error, repeat it. It cannot be undone.
   * @param {string} id
   */
  async erase(id) {
    await this.request('PUT', userPath(id, '/admin/erasures'));
  }

  /**
   * Runs up to 1,000 writes, each for another id, and returns their results. Check the status of each.
   * @param {Json[]} writes
   * @returns {Promise<Json[]>}
   */
  async batch(writes) {
    const call = this._begin();
    const results = new Map();
    let pending = writes;
    while (pending.length > 0) {
      const ids = pending.map(write => write.user.id);
      const body = pending.map(write => JSON.stringify(write)).join('\n');
      try {
        if (results.size > 0 && performance.now() > call.deadline) {
          throw new TandemError(503, 'uncertain', 'the write has failed until the end of its retries');
        }
        const reply = await this._retry(call, 'POST', USERS + '/batch', body, {'Content-Type': 'application/x-ndjson'});
        const lines = reply.body.split('\n');
        ids.forEach((id, i) => results.set(id, JSON.parse(lines[i])));
      } catch (error) {
        if (results.size === 0 || !(error instanceof TandemError)) throw error;
        for (const id of ids) results.set(id, uncertain(id, error.message));
        break;
      }
      const refused = pending.filter(write => results.get(write.user.id).status === 412 && write.if);
      pending = pending.filter(write => results.get(write.user.id).status === 503);
      if (call.mayHaveRun) refused.forEach(({user}) => results.set(user.id, uncertain(user.id, MAY_YET_HOLD)));
      if (pending.length > 0) {
        call.mayHaveRun = true; // so the stamp stays
        await sleep(1000);
      }
    }
    return writes.map(write => results.get(write.user.id));
  }

  /**
   * Calls any route, and throws a TandemError unless it succeeds. Put no untrusted text into the path.
   * @param {string} method @param {string} path @param {unknown} [body] @param {Record<string, string>} [headers]
   */
  async request(method, path, body, headers) {
    const json = JSON.stringify(body);
    return this._retry(this._begin(), method, path, json, {'Content-Type': 'application/json', ...headers});
  }

  /** @returns {Call} */
  _begin() {
    const now = performance.now();
    const stamp = now < this._stamp.until ? this._stamp.value : 'new';
    // The file may have been rotated, and is empty while it is being written.
    if (this._tokenFile) this._token = readFileSync(this._tokenFile, 'utf8').trim() || this._token;
    const deadline = now + this._retryForMs;
    return {key: randomUUID(), stamp, deadline, gateway: this._gateway, failovers: 0, mayHaveRun: false};
  }

  /**
   * @param {Call} call @param {string} method @param {string} path @param {string | undefined} body
   * @param {Record<string, string>} headers
   */
  async _retry(call, method, path, body, headers) {
    const isWrite = method !== 'GET' && method !== 'HEAD';
    // Without no-cache, an aggregator could serve a read, and miss the latest writes.
    headers = {...headers, ...(isWrite ? {'Idempotency-Key': call.key} : {'Cache-Control': 'no-cache'})};
    if (this._token) headers.Authorization = 'Bearer ' + this._token;
    for (;;) {
      // Reads send a stamp too, because their responses then bring a fresh one for the next write.
      const options = {method, body, headers: {...headers, 'Tandem-Stamp': call.stamp}};
      const reply = await this._send(this._urls[call.gateway], path, options);
      if (reply.status < 300) return reply;
      const error = errorOf(reply);
      if (call.mayHaveRun && error.status === 412 && !headers['If-Match']) { // an ETag never returns
        throw new TandemError(503, 'uncertain', MAY_YET_HOLD);
      }
      if (![428, 429, 502, 503, 504].includes(error.status)) throw error;

      const wasRefused = [428, 429].includes(error.status) || ['unavailable', 'overloaded'].includes(error.code);
      if (isWrite && call.stamp !== 'new' && !wasRefused) call.mayHaveRun = true;
      if (error.status >= 500) {
        this._gateway = call.gateway = (call.gateway + 1) % this._urls.length;
        if (++call.failovers < this._urls.length) { // a silent gateway must not use up the next one's time
          call.deadline = performance.now() + this._retryForMs;
          continue;
        }
      }

      const pause = Math.max(100, 1000 * Number(reply.headers.get('Retry-After')) || 0);
      const isStale = error.status === 428;
      const isLate = performance.now() + pause > call.deadline;
      if (call.mayHaveRun && (isStale || isLate)) { // with a new stamp, the write could execute twice
        throw new TandemError(503, 'uncertain', `the write may have been executed; last error: ${error.message}`);
      }
      if (isLate) throw error;

      const fresh = reply.headers.get('Tandem-Stamp');
      if (isStale && fresh) call.stamp = fresh;
      else await sleep(pause);
    }
  }

  /**
   * Makes one attempt. A failure of the network becomes a 502, as if a proxy had reported it.
   * @param {string} url @param {string} path @param {RequestInit} options
   * @returns {Promise<Reply>}
   */
  async _send(url, path, options) {
    const sent = performance.now();
    const timeout = new AbortController();
    const request = new Request(url + path, {...options, redirect: 'manual'});
    const mayScan = options.method === 'GET' && [USERS, USERS + '/count'].includes(path.split('?')[0]);
    const timer = setTimeout(() => timeout.abort(), mayScan ? SCAN_TIMEOUT_MS : ATTEMPT_TIMEOUT_MS);
    try {
      const response = await fetch(request, {signal: timeout.signal}); // fetch keeps its connections
      const stamp = response.headers.get('Tandem-Stamp');
      if (stamp) this._stamp = {value: stamp, until: sent + STAMP_REUSE_MS};
      return {status: response.status, headers: response.headers, body: await response.text()};
    } catch (/** @type {any} */ error) {
      const code = error.cause?.code === 'ECONNREFUSED' ? 'unavailable' : 'no_response';
      const problem = {code, detail: `${url}: ${error.cause ?? error}`};
      return {status: 502, headers: new Headers(), body: JSON.stringify(problem)};
    } finally {
      clearTimeout(timer);
    }
  }
}

/** @param {string} id */
function userPath(id, parent = USERS) {
  if (typeof id !== 'string') throw new TypeError(`an id must be a string, but its type is ${typeof id}`);
  if (!isId(id)) throw new TandemError(404, 'user_not_found', 'no user can have this id');
  return `${parent}/${id}`;
}

/** @param {Record<string, string | null>} parameters */
function queryOf(parameters) {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) if (value !== null) query.set(name, value);
  return `${query}` && `?${query}`.replaceAll('+', '%20'); // some parameters read a + as a plus
}

/** @param {string} id @param {string} detail */
function uncertain(id, detail) {
  return {status: 503, id, problem: {code: 'uncertain', detail}};
}

/** @param {Reply} reply @returns {Json} */
function userOf(reply) {
  return {attributes: {}, ...JSON.parse(reply.body)}; // the gateway omits empty attributes
}

/** @param {Reply} reply */
function errorOf({status, body}) {
  try {
    const {code, detail, errors} = JSON.parse(body);
    if (code) return new TandemError(status, code, detail, errors);
  } catch {
    // a proxy's error page
  }
  return new TandemError(status, 'unknown', `the status is ${status}`);
}

/** @param {unknown} error @param {string} code */
function hasCode(error, code) {
  return error instanceof TandemError && error.code === code;
}

/** @param {number} ms */
function sleep(ms) {
  return new Promise(resolve => setTimeout(resolve, ms));
}
