package cubetest

import "fmt"

// AddLocalClient starts a client like those of New, which needs nobody to accept it.
func (c *Cluster) AddLocalClient() *Agent {
	i := len(c.Clients) + 1
	a := c.agent(c.newDir(), fmt.Sprintf("n%d", i), fmt.Sprintf("10.0.1.%d", i))
	a.enableClient()
	c.Clients = append(c.Clients, a)
	a.Start()
	return a
}
