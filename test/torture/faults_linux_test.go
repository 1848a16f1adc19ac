//go:build torture

package torture_test

import (
	"context"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/tools/localcluster"
	"github.com/metaqio/metaq/test/torture"
)

func (c *processes) Faults() []torture.Fault {
	fault := func(name string, traits torture.Trait, inject func(*node)) torture.Fault {
		return torture.Fault{Name: name, Traits: traits, Inject: func(address string) {
			if n := c.find(address); n != nil {
				inject(n)
			}
		}}
	}
	const peers = "192.0.2.1-192.0.2.99" // not the clients
	const dropIn, dropOut = "input ip saddr " + peers + " iif != lo drop", "output ip daddr " + peers + " oif != lo drop"
	faults := []torture.Fault{
		fault("crash", torture.Kills, c.crash),
		fault("outage of all nodes", torture.Kills, c.crashAll),
		fault("frozen node", 0, c.freeze),
		fault("vanished node", torture.DropsPackets, func(n *node) { c.filter(n, "input iif != lo drop", "output oif != lo drop") }),
		fault("loss", torture.DropsPackets, func(n *node) { c.filter(n, "input iif != lo numgen random mod 8 == 0 drop") }),
		fault("slow link", torture.DropsPackets, c.throttle),
	}
	if !c.single {
		faults = append(faults,
			fault("partition", 0, func(n *node) { c.filter(n, dropIn, dropOut) }),
			fault("one-way partition", 0, func(n *node) { c.filter(n, []string{dropIn, dropOut}[rand.N(2)]) }),
		)
	}
	if c.smallDisks {
		faults = append(faults, fault("full disk", torture.Kills, c.fillDisk))
	}
	return faults
}

// throttle limits what a node sends, so that its packets queue for up to half a second.
func (c *processes) throttle(n *node) {
	shape := func(change int, arguments string) {
		c.locked(func() {
			if n.slow += change; n.slow == max(change, 0) {
				line := n.host.WrapCommand(strings.Fields("tc qdisc " + arguments)...)
				c.check(localcluster.Command(context.Background(), line[0], line[1:]...).Run())
			}
		})
	}
	shape(1, "add dev eth0 root tbf rate 400kbit burst 8k latency 500ms")
	c.hold()
	shape(-1, "del dev eth0 root")
}

// fillDisk takes all free space.
func (c *processes) fillDisk(n *node) {
	defer c.allowExit(n)()
	filler, err := os.CreateTemp(n.folder(), ".filler")
	if err != nil { // the disk is full already, or the node was removed
		return
	}
	defer filler.Close()
	c.check(os.Remove(filler.Name()))
	for block := make([]byte, 1<<20); err == nil; {
		_, err = filler.Write(block)
	}
	c.hold()
}

// hold waits for as long as a fault lasts.
func (c *processes) hold() {
	period.Sleep(c.t.Context(), rand.N(min(*duration/3, []time.Duration{2, 10, 30}[rand.N(3)]*time.Second)))
}

func (c *processes) crash(n *node) {
	c.locked(func() { c.kill(n) })
	c.hold()
	c.release(n)
}

func (c *processes) crashAll(*node) {
	var crashes sync.WaitGroup
	c.locked(func() {
		for _, n := range c.nodes {
			crashes.Go(func() { c.crash(n) })
		}
	})
	crashes.Wait()
}

// freeze ignores errors, because another fault or an operation may end the process at any time.
func (c *processes) freeze(n *node) {
	c.locked(func() {
		n.frozen, n.lastFreeze = n.frozen+1, time.Now()
		n.Freeze(c.t.Context())
	})
	c.hold()
	c.locked(func() {
		if n.frozen--; n.frozen == 0 {
			n.Thaw()
		}
	})
}

// filter gives a node firewall rules for a while.
func (c *processes) filter(n *node, rules ...string) {
	defer c.addRules(n, rules...)()
	c.hold()
}

func (c *processes) addRules(n *node, rules ...string) (remove func()) {
	var id int
	c.locked(func() {
		c.faults++
		id = c.faults
		c.rules[id] = firewallRules{n.host, rules}
		c.check(n.host.AddRules(rules...))
	})
	return func() {
		c.locked(func() {
			delete(c.rules, id)
			c.check(c.hosts.network.Heal())
			for _, other := range c.rules {
				c.check(other.host.AddRules(other.rules...))
			}
		})
	}
}

func (c *processes) Isolate(addresses []string) (heal func()) {
	var inside []string
	for _, address := range addresses {
		inside = append(inside, c.find(address).host.IP)
	}
	set := "{ " + strings.Join(inside, ", ") + " }"
	var removals []func()
	for _, address := range c.Nodes() {
		if !slices.Contains(addresses, address) {
			removals = append(removals, c.addRules(c.find(address), "input ip saddr "+set+" drop", "output ip daddr "+set+" drop"))
		}
	}
	return func() {
		for _, remove := range removals {
			remove()
		}
	}
}
