// The text and variables being edited. Drafts are kept in localStorage, so that they survive a reload or a sign-out.
import type { Job, Submission, Variable } from '../lib/schema';

type Values = Record<string, string>;

/** What a draft started from. */
export interface Base {
  source: string;
  fileName: string;
  values: Values;
  /** The job's modify index at the time, or 0 if the draft didn't start from a job. */
  index: number;
}

export const baseOf = (job: Job): Base => ({
  source: job.Source?.HCL ?? '',
  fileName: job.Source?.FileName ?? '',
  values: job.Source?.Variables ?? {},
  index: job.ModifyIndex,
});

const changedNames = (a: Values, b: Values) => Object.keys({ ...a, ...b }).filter((name) => a[name] !== b[name]);

export class Draft {
  base: Base;
  source = $state('');
  fileName = $state('');
  namespace = $state('');
  values = $state.raw<Values>({});
  /** Sensitive values are kept apart, so that they aren't saved even if a later edit removes `sensitive = true`. */
  secrets = $state.raw<Values>({});
  /** Set if the browser refuses to store the draft. */
  unsaved = $state(false);

  #key: string;
  #stored = false;

  /** Restores the draft for a job, or for a new file if the name is empty. If there is none, it starts from base. */
  constructor(name: string, base: Base, namespace: string) {
    this.#key = `cube.draft.${name}`;
    this.base = $state.raw(base);
    this.namespace = namespace;
    this.reset(base);
    const saved = localStorage.getItem(this.#key);
    if (saved) Object.assign(this, JSON.parse(saved));
    this.#stored = !!saved;
  }

  get edited(): boolean {
    return this.source !== this.base.source || changedNames(this.values, this.base.values).length > 0;
  }

  /** Only removes a draft that this tab has seen, because another tab may be editing the same job. */
  save() {
    const { base, source, fileName, namespace, values } = this;
    try {
      if (this.edited) localStorage.setItem(this.#key, JSON.stringify({ base, source, fileName, namespace, values }));
      else if (this.#stored) localStorage.removeItem(this.#key);
      this.#stored = this.edited;
      this.unsaved = false;
    } catch {
      this.unsaved = true;
    }
  }

  /** Discards all edits. */
  reset(base: Base) {
    this.base = base;
    this.source = base.source;
    this.fileName = base.fileName;
    this.values = base.values;
  }

  /** Moves the draft to a newer base. Variables that the user hasn't changed get their new values. */
  rebase(base: Base, source: string) {
    const values = { ...base.values };
    for (const name of changedNames(this.values, this.base.values)) {
      if (Object.hasOwn(this.values, name)) values[name] = this.values[name];
      else delete values[name];
    }
    this.base = base;
    this.source = source;
    this.values = values;
  }

  get(variable: Variable): string | undefined {
    const values = variable.Sensitive ? this.secrets : this.values;
    return Object.hasOwn(values, variable.Name) ? values[variable.Name] : undefined;
  }

  /** An empty value restores the variable's default. */
  set({ Name, Sensitive }: Variable, value: string) {
    const field = Sensitive ? 'secrets' : 'values';
    const { [Name]: _, ...others } = this[field];
    this[field] = value ? { ...others, [Name]: value } : others;
  }

  /** Stops saving the values of variables that have become sensitive since they were entered. */
  protect(variables: Variable[]) {
    for (const variable of variables.filter((v) => v.Sensitive && Object.hasOwn(this.values, v.Name))) {
      this.set(variable, this.values[variable.Name]);
      this.set({ ...variable, Sensitive: false }, '');
    }
  }

  submission(variables: Variable[]): Submission {
    const given = variables.map((v) => [v.Name, this.get(v)]).filter(([, value]) => value !== undefined);
    return {
      Source: this.source,
      FileName: this.fileName,
      Namespace: this.namespace,
      Pull: 'none', // Editing a setting must not bring new code along.
      Variables: Object.fromEntries(given),
    };
  }
}
