// The time axis of the timeline. A job can run for weeks and then fail within seconds, and a linear axis would show
// only the weeks. Here, the distance between two moments grows with the logarithm of the time between them.

export interface TimeScale {
  /** Returns the position of a time, from 0 to 100. */
  position(time: number): number;
  /** Times to label. They are far enough apart that the labels don't overlap. */
  ticks: number[];
}

const unitMs = 250; // much shorter gaps hardly take up space
const endWidth = 14; // the part of the axis from the last moment until now
const tickDistance = 11;

/** Returns an axis that leaves room for each of the moments, and ends with the present. */
export function timeScale(moments: number[]): TimeScale {
  const times = [...new Set(moments)].sort((a, b) => a - b);
  const offsets = [0];
  for (let i = 1; i < times.length; i++) offsets.push(offsets[i - 1] + Math.log1p((times[i] - times[i - 1]) / unitMs));
  const factor = (100 - endWidth) / (offsets.at(-1) || 1);

  function position(time: number): number {
    const next = times.findIndex((t) => t >= time);
    if (next <= 0) return next === 0 ? 0 : 100;
    const share = (time - times[next - 1]) / (times[next] - times[next - 1]);
    return factor * (offsets[next - 1] + share * (offsets[next] - offsets[next - 1]));
  }

  const ticks: number[] = [];
  for (const time of times) {
    const last = ticks.at(-1);
    const sameSecond = last !== undefined && Math.floor(time / 1000) === Math.floor(last / 1000);
    if (last === undefined || (!sameSecond && position(time) - position(last) >= tickDistance)) ticks.push(time);
  }
  return { position, ticks };
}
