// JSON with 64-bit integers, such as ids. Those that a number would round are BigInts.

/** Safari before 18.4 and Firefox before 135 lack these, and round such integers. */
const { rawJSON, isRawJSON } = /** @type {any} */ (JSON);

// `JSON.stringify` refuses a BigInt without this method.
Object.assign(BigInt.prototype, {
  toJSON() {
    return rawJSON(String(this));
  },
});

/** @type {(value: unknown) => boolean} */
const isTooLarge = (value) => typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER;

/** @type {(text: string) => number | bigint} */
export const exactNumber = (text) =>
  rawJSON && /^-?\d+$/.test(text) && isTooLarge(Number(text)) ? BigInt(text) : Number(text);

/** @type {(text: string) => string} */
const significantDigits = (text) => text.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '');

/**
 * Throws if a broker would round this number: it stores whatever is not an integer as a double.
 * @param {string} text
 */
export function checkDigits(text) {
  const [digits, stored] = [significantDigits(text), Number(text)];
  if (/^-?\d+$/.test(text) || digits === significantDigits(String(stored))) return;
  // Some programs print more digits of a double than it takes to identify it.
  if (digits.length <= 100 && digits === significantDigits(stored.toPrecision(digits.length))) return;
  throw new Error(`“${text}” cannot be stored exactly. It would become ${stored}.`);
}

/** @type {(json: string) => any} */
export const parseJson = (json) =>
  JSON.parse(json, (_, value, context = undefined) =>
    rawJSON && isTooLarge(value) ? exactNumber(context.source) : value,
  );

/** Whether a value is a number from `parseExact` that keeps its spelling. */
export const isExact = (value) => isRawJSON?.(value) ?? false;

/** Like `parseJson`, for values that are written back: a decimal such as `2.0` does not become an integer. */
export const parseExact = (json) =>
  JSON.parse(json, (_, value, context = undefined) => {
    if (!rawJSON || typeof value !== 'number') return value;
    return Number.isInteger(value) && /[.eE]/.test(context.source)
      ? rawJSON(context.source)
      : exactNumber(context.source);
  });

/** `structuredClone` cannot copy the numbers of `parseExact`. */
export const copyExact = (value) => parseExact(JSON.stringify(value));

/**
 * A replacer for `JSON.stringify` that keeps an older browser from storing what it has rounded.
 * @type {(name: string, value: unknown) => unknown}
 */
export const refuseRounded = (name, value) => {
  if (rawJSON || !isTooLarge(value)) return value;
  throw new Error(`This browser would round “${name}”. Use Safari 18.4, Firefox 135 or Chrome.`);
};
