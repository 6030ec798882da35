import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import globals from "globals";

const MARKUP_PROPERTIES = ["innerHTML", "outerHTML", "insertAdjacentHTML"];

export default defineConfig(js.configs.recommended, {
  files: ["crates/bin/systole/page/*.js"],
  languageOptions: { globals: globals.browser },
  rules: { "no-restricted-properties": ["error", ...MARKUP_PROPERTIES.map((property) => ({ property }))] },
});
