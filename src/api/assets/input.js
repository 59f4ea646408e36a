// Reads what a user has typed, without guessing. No field is of the type `number`: Chrome's drops a comma.

const NUMBER = /^-?(\d+[.,]?\d*|[.,]\d+)(e[-+]?\d+)?$/i;
/** A comma that may separate thousands. */
const AMBIGUOUS = /^(?!-?0,).*,\d{3}(?!\d)/;

/**
 * A typed number with a decimal point, and with all of its digits. Throws if the text is no number, or ambiguous.
 * @param {string} typed
 */
export function decimalText(typed) {
  const text = typed.trim();
  const decimal = text.replace(',', '.');
  if (!NUMBER.test(text) || !Number.isFinite(Number(decimal))) throw new Error('Value is not a number.');
  if (!AMBIGUOUS.test(text)) return decimal.replace(/\.$/, '');
  throw new Error(`“${text}” is ambiguous. Write ${text.replace(',', '')}, or ${decimal} if you mean a decimal comma.`);
}

/**
 * Like `decimalText`, as a number. Null for an empty field.
 * @type {(typed: string | null) => number | null}
 */
export const readNumber = (typed) => (typed?.trim() ? Number(decimalText(typed)) : null);

/**
 * Like `readNumber`, for a field without decimals. There, “1.000” may mean a thousand.
 * @param {string | null} typed
 */
export function readWholeNumber(typed) {
  if (/[.,]/.test(typed ?? ''))
    throw new Error(`“${typed.trim()}” is ambiguous. Write a whole number, with digits only.`);
  return readNumber(typed);
}
