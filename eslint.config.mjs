// For new files; tests/lint/lint.py says which ones are new, and installs the packages.
import { createRequire } from "node:module";

const load = createRequire(new URL("tests/lint/package.json", import.meta.url));
const { defineConfig } = load("eslint/config");
const javascript = load("@eslint/js");
const globals = load("globals");
const typescript = load("typescript-eslint");

const pages = ["web/console/**", "web/swagger-ui/**"];

export default defineConfig(
  javascript.configs.recommended,
  { rules: { eqeqeq: ["error", "smart"], "no-var": "error", "prefer-const": "error" } },
  { files: ["**/*.{ts,mts,cts}"], extends: [typescript.configs.recommended] },
  { ignores: pages, languageOptions: { globals: globals.node } },
  // Browser tests run in Node.js and send functions to the page.
  { files: [...pages, "tests/api/web/**"], languageOptions: { globals: globals.browser } },
);
