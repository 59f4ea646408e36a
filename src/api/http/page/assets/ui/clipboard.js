// Copying to the clipboard.

/**
 * Copies a text that may still be loading. Safari allows only a write that begins within the click.
 * @param {Promise<string>} loading
 */
export async function copy(loading) {
  if (navigator.clipboard) {
    const blob = loading.then((text) => new Blob([text], { type: 'text/plain' }));
    return navigator.clipboard.write([new ClipboardItem({ 'text/plain': blob })]);
  }
  // On a host name without TLS, browsers offer only the older command.
  const text = await loading;
  document.oncopy = (event) => {
    event.clipboardData.setData('text/plain', text);
    event.preventDefault();
  };
  const isCopied = document.execCommand('copy');
  document.oncopy = null;
  if (!isCopied) throw new Error('The browser refused to copy. Select the text instead.');
}
