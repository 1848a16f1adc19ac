package doctest

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The columns of the README's table. The tables of the performance page begin with the same ones.
const (
	loadColumn = iota
	clientsColumn
	diskColumn
	peerColumn
	rateColumn
	peerRateColumn
	ratioColumn
	readmeColumns
)

// chinese translates the words of the README's table. Its other cells are the same in both languages.
var chinese = strings.NewReplacer(
	"Three nodes, ", "三节点，",
	"Producers alone, ", "只发送，",
	"Producers and a consumer, ", "边发送边消费，",
	"producers and a consumer, ", "边发送边消费，",
	"Reading a backlog, ", "读取堆积消息，",
	"One sender that waits for each answer", "单个生产者同步发送",
	"senders that wait for each answer", "个生产者同步发送",
	"JSON that the clients compress", "客户端压缩的 JSON",
	"bytes", "字节",
	"Each system's", "各自的",
	"Kafka's", "都用 Kafka 的",
	"RocketMQ's", "都用 RocketMQ 的",
	"client on both", "客户端",
	"client", "客户端",
	", tuned", "，已调优",
	"Only", "仅",
	"Both", "双方",
	"Neither", "都不",
)

// section returns the text between a page's heading and the next one of the second level.
func section(t *testing.T, page, title string) string {
	t.Helper()
	_, text, found := strings.Cut(read(t, page), "\n## "+title+"\n")
	require.True(t, found, "%s has no section %s", page, title)
	text, _, _ = strings.Cut(text, "\n## ")
	return text
}

// splitTables returns the cells of the tables in a text, without their headers, and the rest of the text.
func splitTables(text string) (rows [][]string, prose string) {
	for line := range strings.Lines(text) {
		switch {
		case strings.HasPrefix(line, "| ---"):
			rows = rows[:len(rows)-1]
		case strings.HasPrefix(line, "| "):
			rows = append(rows, strings.Split(strings.Trim(line, "| \n"), " | "))
		default:
			prose += line
		}
	}
	return rows, prose
}

func TestTheREADMEsRepeatThePerformancePage(t *testing.T) {
	measured, _ := splitTables(section(t, "docs/reference/performance.md", "Results"))
	for i, row := range measured {
		row[ratioColumn], _, _ = strings.Cut(row[ratioColumn], " (") // without its range
		measured[i] = row[:readmeColumns]
	}
	english, prose := splitTables(section(t, "README.md", "Speed"))
	require.Subset(t, measured, english)

	defaults := slices.DeleteFunc(measured, func(row []string) bool { return row[diskColumn] != "Only MetaQ" })
	require.NotEmpty(t, defaults)
	require.Greater(t, len(english), len(defaults))
	require.Equal(t, defaults, english[:len(defaults)], "the README begins with all loads that have the default durability")

	for _, row := range english {
		for _, column := range []int{loadColumn, clientsColumn, diskColumn} {
			row[column] = chinese.Replace(row[column])
		}
	}
	translated, translatedProse := splitTables(section(t, "README.zh-CN.md", "性能"))
	require.Equal(t, english, translated)
	require.NotRegexp(t, `\d`, prose+translatedProse, "figures belong into the table, where they are checked")
}

func TestTheREADMEsHaveNoRatesOutsideTheirTables(t *testing.T) {
	rate := regexp.MustCompile(`\d,\d{3}`)
	for _, page := range []string{"README.md", "README.zh-CN.md"} {
		_, prose := splitTables(read(t, page))
		require.Empty(t, rate.FindAllString(prose, -1), page)
	}
}
