import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import js from '@eslint/js';
import svelte from 'eslint-plugin-svelte';
import { defineConfig, globalIgnores } from 'eslint/config';
import globals from 'globals';
import ts from 'typescript-eslint';
import svelteConfig from './svelte.config.js';

const root = import.meta.dirname;

// These files are older than the rules. A name leaves the list with its file, or it would exempt a later one.
const unlinted = readFileSync(join(root, 'unlinted.txt'), 'utf8').trim().split(/\r?\n/);
const gone = unlinted.filter((name) => !existsSync(join(root, name)));
if (gone.length > 0)
  throw new Error(`Delete these names from unlinted.txt, as their files are gone: ${gone.join(' ')}`);

export default defineConfig(
  globalIgnores([...unlinted, 'src/lib/schema.d.ts']),
  js.configs.recommended,
  ts.configs.recommended,
  svelte.configs.recommended,
  svelte.configs.prettier,
  { rules: { eqeqeq: ['error', 'smart'] } },
  { files: ['src/**'], languageOptions: { globals: globals.browser } },
  { ignores: ['src/**'], languageOptions: { globals: globals.nodeBuiltin } },
  // Tests pass functions to the browser.
  { files: ['tests/**'], languageOptions: { globals: globals.browser } },
  {
    files: ['**/*.svelte', '**/*.svelte.{js,ts}'],
    languageOptions: { parserOptions: { parser: ts.parser, svelteConfig } },
    // The content security policy refuses a style attribute, but allows style:width={...}.
    rules: { 'svelte/prefer-style-directive': 'error' },
  },
  {
    files: ['src/**/*.{ts,svelte}'],
    languageOptions: {
      parserOptions: { projectService: true, tsconfigRootDir: root, extraFileExtensions: ['.svelte'] },
    },
    rules: { '@typescript-eslint/await-thenable': 'error', '@typescript-eslint/no-floating-promises': 'error' },
  },
);
