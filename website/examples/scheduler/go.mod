module scheduler

go 1.27.0

require cube v0.0.0

// The path of your copy of Cube's repository.
replace cube => ../../..
