// Package local connects processes on the same machine through Unix sockets, so that the kernel can tell each side
// which user is at the other end.
//
// Each socket is named after one of its agent's TCP addresses. The socket's location doesn't depend on
// environment variables, because they differ between a login shell, sudo, cron and systemd. Abstract sockets would be
// simpler, but root in any container that uses the host's network could connect to them.
package local
