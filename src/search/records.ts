/** The encoding of native/core/persist/rdb/search_record.h, in latin1 strings. */

export function encodeNumber(n: number): string {
  let bytes = '';
  let rest = n;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes += String.fromCharCode((rest % 0x80) | 0x80);
  return bytes + String.fromCharCode(rest);
}

export const encodeString = (text: string): string => encodeNumber(text.length) + text;

export function decodeStrings(bytes: string): string[] {
  const strings: string[] = [];
  for (let at = 0; at < bytes.length;) {
    let length = 0;
    for (let weight = 1, byte = 0x80; byte >= 0x80; weight *= 0x80) {
      byte = bytes.charCodeAt(at++);
      length += (byte & 0x7f) * weight;
    }
    strings.push(bytes.slice(at, at + length));
    at += length;
  }
  return strings;
}
