// Package network groups the subsystems that get traffic to instances: routes, service names, certificates and public
// DNS records. It also collects what the nodes report about failing routes and refused connections. The servers only
// decide; package client/network/edge carries the traffic. Start reading at package ingress.
//
// It may import the groups core, images and machines.
package network
