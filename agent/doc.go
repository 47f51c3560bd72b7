// Package agent implements the long-running agent process. It opens the listeners, joins the cluster, and runs a
// server, a client or both, together with gossip and the HTTP API. It contains no scheduling logic.
//
// Run starts the agent's components, which are blocking functions grouped into stages. When ctx is done or any
// component returns, Run shuts down the stages in order, waiting for each to finish.
package agent
