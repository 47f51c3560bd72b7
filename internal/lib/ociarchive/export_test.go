package ociarchive

// ReadWithLimit is Read with a smaller size limit.
var ReadWithLimit = read
