// ESLint's recommended rules. Paths are relative to the repository's root.
import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  { files: ['src/**'], languageOptions: { globals: globals.browser } },
  {
    files: ['deploy/**', 'examples/**', 'tests/interop/{lint,node-client}/**'],
    languageOptions: { globals: globals.node },
  },
  // These run in the browser, after the libraries that they drive.
  { files: ['tests/interop/page-reference/**'], languageOptions: { globals: globals.browser } },
];
