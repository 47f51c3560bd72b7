/** Splits a command line at spaces. Single or double quotes keep an argument together. Nothing is expanded. */
export function splitArguments(line: string): string[] {
  const words = line.match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? [];
  return words.map((word) => word.replace(/'([^']*)'|"([^"]*)"/g, '$1$2'));
}
