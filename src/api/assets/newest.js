// Drops responses that a later request has made obsolete.

/**
 * Returns a function for the requests that fill one place of a page. Each call aborts the signal of the
 * one before. It passes the result of `load` to `show`, or throws its error, only if it is still the
 * newest call, and returns whether it was.
 */
export function onlyNewest() {
  let running = null;
  /** @type {<T>(load: (signal: AbortSignal) => T | Promise<T>, show?: (result: T) => void) => Promise<boolean>} */
  return async (load, show) => {
    running?.abort();
    running = new AbortController();
    const { signal } = running;
    let result;
    try {
      result = await load(signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    if (signal.aborted) return false;
    show?.(result);
    return true;
  };
}
