import js from '@eslint/js'
import globals from 'globals'

export default [
  js.configs.recommended,
  { languageOptions: { globals: { ...globals.browser, ...globals.node } } },
  // pages.js is a template. It and titles.js are plain scripts that define what search.js reads.
  { ignores: ['packaging/site/pages.js'] },
  { files: ['packaging/site/search.js'], languageOptions: { globals: { pages: 'readonly', otherTitles: 'readonly' } } },
  { files: ['packaging/site/titles.js'], languageOptions: { sourceType: 'script' } },
]
