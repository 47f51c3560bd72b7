// Asks the servers about a draft whenever the user pauses: which variables it declares, whether it is valid, and what
// running it would change.
import { denial } from '../lib/access.svelte';
import { ApiError, post } from '../lib/api';
import { retryMs } from '../lib/compute.svelte';
import type {
  ErrorDetail,
  Forecast,
  Problem,
  Registered,
  Submission,
  TaskFileInput,
  Validation,
  Variable,
} from '../lib/schema';
import type { Draft } from './draft.svelte';

// A check sends at most three requests, so even constant editing stays below the limit of ten writes per second.
const pauseMs = 400;
// Unlike other dry runs, denied ones are recorded in the audit log.
const pauseAfterDenialMs = 3000;

interface Result {
  error?: ApiError;
  /** The variables that need a value. */
  missing: Variable[];
  problems: ErrorDetail[];
  /** The names of the jobs, if the file is valid. */
  jobs: string[];
  warnings?: Problem[];
  forecast?: Forecast;
  /** Exactly what the forecast is for. */
  submission?: Submission;
}

const nothing: Result = { missing: [], problems: [], jobs: [] };

export class Review {
  /** The last variables that could be read, so that the form doesn't vanish during a syntax error. */
  variables = $state.raw<Variable[]>([]);
  result = $state.raw(nothing);
  /** Set while the result is for an older state of the draft. */
  pending = $state(true);

  #draft: Draft;
  #timer = 0;
  #abort = new AbortController();
  #started = false;
  #shownIndex = 0;

  constructor(draft: Draft) {
    this.#draft = draft;
  }

  /** Checks the draft after a pause, or immediately the first time. */
  schedule() {
    this.cancel();
    this.pending = true;
    const pause = this.result.error?.code === 'forbidden' ? pauseAfterDenialMs : pauseMs;
    this.#timer = window.setTimeout(() => this.check(), this.#started ? pause : 0);
  }

  cancel() {
    clearTimeout(this.#timer);
    this.#abort.abort();
  }

  async check() {
    this.cancel();
    const { signal } = (this.#abort = new AbortController());
    this.#started = this.pending = true;
    const result = await this.#ask(signal).catch((error) => this.#failure(error));
    if (signal.aborted) return;
    this.#show(result);
    this.pending = false;
    this.#shownIndex = result.forecast?.CheckIndex ?? this.#shownIndex;
  }

  /** Finishes a pending check. It returns false if the draft would then replace something the user hasn't seen. */
  async settle(): Promise<boolean> {
    const seen = this.#shownIndex;
    if (this.pending) await this.check();
    return !this.pending && [0, seen].includes(this.result.forecast?.CheckIndex ?? 0);
  }

  /** Submits the draft as it was planned. It fails if any of its jobs has changed since. */
  submit(): Promise<Registered> {
    const { submission, forecast } = this.result;
    return post<Registered, Submission>('/v1/jobs', { ...submission, CheckIndex: forecast?.CheckIndex ?? 0 });
  }

  /** Shows an error from another request about the draft. */
  report(error: ApiError) {
    this.#show(this.#failure(error));
  }

  /** Checks again by itself if the error is not about the draft. */
  #show(result: Result) {
    this.result = result;
    if (!result.error?.temporary) return;
    clearTimeout(this.#timer);
    this.#timer = window.setTimeout(() => this.check(), retryMs);
  }

  async #ask(signal: AbortSignal): Promise<Result> {
    const Source = this.#draft.source;
    if (!Source.trim()) return nothing;
    const variables = Source.includes('variable')
      ? await post<Variable[], TaskFileInput>('/v1/variables', { Source }, signal)
      : [];
    this.variables = variables;
    this.#draft.protect(variables);

    const submission = this.#draft.submission(variables);
    const valid = await post<Validation, Submission>('/v1/validate', submission, signal);
    const jobs = valid.Jobs.map((job) => job.Name);
    if (jobs.some((job) => denial('run', job))) return { ...nothing, jobs, warnings: valid.Warnings };
    const forecast = await post<Forecast, Submission>('/v1/plan', submission, signal);
    return { ...nothing, jobs, submission, forecast, warnings: forecast.Warnings };
  }

  /** A variable without a value is not a mistake in the file, so it is reported by the form instead. */
  #failure(error: ApiError): Result {
    const details = error.details;
    const isAt = (v: Variable, detail: ErrorDetail) => v.Line === detail.Line && v.Column === detail.Column;
    const missing = this.variables.filter(
      (v) => !v.Default && this.#draft.get(v) === undefined && details.some((detail) => isAt(v, detail)),
    );
    const problems = details.filter((detail) => !missing.some((v) => isAt(v, detail)));
    return { ...nothing, missing, problems, error };
  }
}
