// Package show owns how the API's objects look in a terminal, so that they look the same in every command. A printer
// that only one command needs may stay with that command.
//
// A function that takes a cli.Session and returns nothing prints, such as Jobs or Diff. Others return text for a cell
// or a line, or add lines to a cli.Block. The Read functions fetch details that the output can do without.
//
// Each file has one subject. Start with instance_table.go, which is the heart of 'cube task status'.
package show
