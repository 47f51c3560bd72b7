// Package config reads, merges and checks an agent's configuration, and fills in the defaults. It hides the format of
// the files, and decides which keys can change while the agent is running.
package config
