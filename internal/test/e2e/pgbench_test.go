//go:build integration

package e2e

// pgbench adds each amount to an account, a teller, a branch and the history, in one transaction.
const balancesAddUp = `SELECT 'balanced: ' || (count(DISTINCT total) = 1 AND count(total) = 4) FROM (
	SELECT sum(abalance) total FROM pgbench_accounts UNION ALL SELECT sum(tbalance) FROM pgbench_tellers UNION ALL
	SELECT sum(bbalance) FROM pgbench_branches UNION ALL SELECT sum(delta) FROM pgbench_history) sums`
