// The question that a write has to ask if it would lose data. api.ts asks it, and shell/Consent.svelte shows it.
import type { Loss } from './schema';

/** The open questions, oldest first. */
export const questions = $state<{ losses: Loss[]; answer(accepted: boolean): void }[]>([]);

/** Resolves to whether the user accepts all of the losses. */
export const askConsent = (losses: Loss[]) => new Promise<boolean>((answer) => questions.push({ losses, answer }));

export const isMachine = (loss: Loss) => loss.Kind === 'second-writer';

export function consentHeaders(accepted: Loss[]): Record<string, string> {
  const names = (machine: boolean) =>
    [...new Set(accepted.filter((l) => isMachine(l) === machine).map((l) => l.Name))].join();
  const headers = { 'X-Cube-Accept-Loss': names(false), 'X-Cube-Machine-Is-Off': names(true) };
  return Object.fromEntries(Object.entries(headers).filter(([, value]) => value));
}
