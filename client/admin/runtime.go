package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Runtime returns a broker's runtime statistics, such as message rates and totals. The keys are RocketMQ's names for the statistics.
func (c *Client) Runtime(ctx context.Context, addr string) (map[string]string, error) {
	var t protocol.KVTable
	if err := c.callJSON(ctx, addr, protocol.ReqGetBrokerRuntimeInfo, noHeader{}, &t); err != nil {
		return nil, err
	}
	return t.Table, nil
}

// Config returns a broker's settings. The keys are RocketMQ's names for the settings.
func (c *Client) Config(ctx context.Context, addr string) (map[string]string, error) {
	answer, err := c.call(ctx, addr, protocol.ReqGetBrokerConfig, noHeader{}, nil)
	if err != nil {
		return nil, err
	}
	return parseProperties(string(answer.Body)), nil
}

// SetConfig changes settings of a broker; the change survives a restart. With MetaQ, the value "unset" undoes an earlier SetConfig of that
// setting.
func (c *Client) SetConfig(ctx context.Context, addr string, settings map[string]string) error {
	answer, err := c.call(ctx, addr, protocol.ReqUpdateBrokerConfig, noHeader{}, formatProperties(settings))
	if err == nil {
		c.reportResponseRemark(answer)
	}
	return err
}

// SetConfigOfAll is SetConfig for all brokers.
func (c *Client) SetConfigOfAll(ctx context.Context, settings map[string]string) error {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return err
	}
	return c.sendChangeToBrokers(ctx, "change settings", brokers, true, protocol.ReqUpdateBrokerConfig, noHeader{}, formatProperties(settings))
}

func formatProperties(settings map[string]string) []byte {
	var lines []string
	for k, v := range settings {
		lines = append(lines, escapeProperty(k)+"="+escapeProperty(v)+"\n")
	}
	slices.Sort(lines)
	return []byte(strings.Join(lines, ""))
}

// parseProperties parses a broker's configuration: one key=value per line, with the backslash escapes of Java properties files.
func parseProperties(text string) map[string]string {
	settings := map[string]string{}
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\r\n")
		k, v, ok := strings.Cut(line, "=")
		if k = strings.TrimSpace(k); ok && k != "" && k[0] != '#' && k[0] != '!' {
			settings[k] = unescapeProperty(strings.TrimLeft(v, " \t"))
		}
	}
	return settings
}

func unescapeProperty(v string) string {
	if !strings.Contains(v, `\`) {
		return v
	}
	var b strings.Builder
	for i := 0; i < len(v); i++ {
		c := v[i]
		if c == '\\' && i+1 < len(v) {
			i++
			switch c = v[i]; c {
			case 'n':
				c = '\n'
			case 'r':
				c = '\r'
			case 't':
				c = '\t'
			}
		}
		b.WriteByte(c)
	}
	return b.String()
}

var propertyEscapes = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`, "\t", `\t`, "=", `\=`, "#", `\#`, "!", `\!`)

func escapeProperty(v string) string { return propertyEscapes.Replace(v) }
