package alarm

import "github.com/metaqio/metaq/internal/broker/observe/sample"

func (fs *findings) capacity(c sample.Capacity) {
	f := fs.check(NearLimit, c.Name, 100*c.Use())
	if c.Of == "" {
		f.say("The limit %s is used to %d of %d", c.Name, c.Used, c.Limit)
	} else {
		f.say("The limit %s is used to %d of %d by %s", c.Name, c.Used, c.Limit, c.Of)
	}
}
