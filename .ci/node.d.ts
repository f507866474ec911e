// What the examples import from Node.js. Not every package of Node.js comes with its types.
declare module 'node:crypto' {
  export function randomUUID(): string;
}
declare module 'node:fs' {
  export function readFileSync(path: string, encoding: 'utf8'): string;
}
declare module 'node:process' {
  export const env: Record<string, string | undefined>;
}
