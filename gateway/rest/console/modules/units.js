// Numbers, times and messages as text.

export const integer = new Intl.NumberFormat('en', {maximumFractionDigits: 0});
export const short = new Intl.NumberFormat('en', {notation: 'compact', maximumFractionDigits: 1});
export const percent = new Intl.NumberFormat('en', {style: 'percent'});
export const count = (n, what) => `${integer.format(n)} ${what}${n === 1 ? '' : 's'}`;
export const clock = at => new Date(at).toLocaleTimeString('en-GB');
export const gib = bytes => `${(bytes / 2 ** 30).toFixed(1)} GiB`;
export const mib = bytes => `${integer.format(bytes / 2 ** 20)} MiB`;
export const duration = seconds => {
  const [size, unit] = [[86400, 'days'], [3600, 'h'], [60, 'min']].find(([size]) => seconds >= 2 * size) ?? [1, 's'];
  return `${Math.floor(seconds / size)} ${unit}`;
};
export const millis = seconds => seconds === 0 ? '–' : seconds < 0.01 ? `${(seconds * 1000).toFixed(1)} ms`
  : `${Math.round(seconds * 1000)} ms`;
export const sentence = text => text.replace(/^./, first => first.toUpperCase());
