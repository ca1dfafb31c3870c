import js from '@eslint/js';
import globals from 'globals';

const htmlSinks = ['innerHTML', 'outerHTML', 'insertAdjacentHTML'].map((property) => ({ property, message: 'Use h() from lib/dom.js.' }));

export default [
  js.configs.recommended,
  {
    languageOptions: { globals: globals.browser },
    rules: { 'eqeqeq': 'error', 'no-eval': 'error', 'prefer-const': 'error', 'no-restricted-properties': ['error', ...htmlSinks] },
  },
  { files: ['test/**'], languageOptions: { globals: globals.node } },
];
