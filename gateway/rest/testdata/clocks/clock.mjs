// Gives tandem.mjs the virtual time that examples_test.go describes.

/** @typedef {{ms: number, fire: () => void, isTimeout: boolean}} Timer */

let now = 0;
/** @type {Timer} */
let latest;

export const performance = {now: () => now};

/**
 * A timer is the timeout of the fetch that follows it at once. Any other is a sleep, and ends without a real wait.
 * @param {() => void} callback @param {number} ms
 */
export function setTimeout(callback, ms) {
  const fire = () => {
    now += ms;
    if (now > 600000) throw new Error('still running after ten minutes'); // or endless retries would hang the test
    callback();
  };
  const timer = latest = {ms, fire, isTimeout: false};
  globalThis.setTimeout(() => timer.isTimeout || fire(), 0);
}

export function clearTimeout() {} // only fetch fires a timeout

/** @param {Request} request @param {{signal: AbortSignal}} options */
export async function fetch(request, options) {
  const timer = latest;
  timer.isTimeout = true;
  request.headers.set('Test-Clock', String(now / 1000));

  const response = await globalThis.fetch(request, options);
  const took = 1000 * Number(response.headers.get('Test-Took'));
  if (took > timer.ms) timer.fire();
  else now += took;
  if (options.signal.aborted) throw options.signal.reason;
  return response;
}
