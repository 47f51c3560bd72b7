import type { Charts, RouteChart, RouteView } from '../../lib/schema';

export const chartOf = (route: RouteView, charts?: Charts | null) =>
  charts?.Routes?.find((r) => r.Route === route.Name);

/** Reports whether a site's errors are shown in red. That is no alarm: the list of problems has those. */
export const hasManyErrors = (chart?: RouteChart) => !!chart?.Errors && chart.Errors >= chart.Requests / 100;
