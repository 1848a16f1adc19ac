package ui

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// draw takes the arrows as pairs of indexes.
func draw(boxes int, ends ...int) *Graph {
	var arrows []Arrow
	for i := 0; i < len(ends); i += 2 {
		arrows = append(arrows, Arrow{From: ends[i], To: ends[i+1]})
	}
	return Draw("", make([]Box, boxes), arrows)
}

func TestAChainIsOneRow(t *testing.T) {
	g := draw(3, 2, 0, 0, 1)
	for column, at := range []int{2, 0, 1} {
		require.Equal(t, Box{X: graphMargin + column*columnWidth, Y: graphMargin}, g.Boxes[at])
	}
}

func TestAHubLiesBesideItsFan(t *testing.T) {
	out, in := draw(4, 0, 1, 0, 2, 0, 3), draw(4, 1, 0, 2, 0, 3, 0)
	require.Equal(t, out.Boxes[2].Y, out.Boxes[0].Y)
	require.Equal(t, in.Boxes[2].Y, in.Boxes[0].Y)

	var ends []int
	for i := range 200 {
		ends = append(ends, 0, i+1)
	}
	require.Equal(t, graphMargin+maxOffset*rowHeight, draw(201, ends...).Boxes[0].Y, "a large fan has its hub in view")
}

func TestASecondSourceIsNotBelowTheWholeFan(t *testing.T) {
	ends := []int{0, 2, 1, 2}
	for i := range 30 {
		ends = append(ends, 2, i+3)
	}
	g := draw(33, ends...)
	require.Equal(t, g.Boxes[0].Y+rowHeight, g.Boxes[1].Y)
}

func TestUnconnectedPartsLieBelowEachOther(t *testing.T) {
	g := draw(5, 0, 2, 1, 3, 0, 4)
	require.Greater(t, min(g.Boxes[1].Y, g.Boxes[3].Y), max(g.Boxes[0].Y, g.Boxes[2].Y, g.Boxes[4].Y)+rowHeight)
}

func TestOnlyOneArrowOfACycleReturns(t *testing.T) {
	g, back := draw(4, 3, 0, 0, 1, 1, 2, 2, 0), 0
	for _, a := range g.Arrows {
		if g.Boxes[a.To].X <= g.Boxes[a.From].X {
			back++
		}
	}
	require.Equal(t, 1, back)
}

func TestBoxesCoverNeitherBoxesNorArrows(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		n, acyclic := 2+random.IntN(30), seed%2 == 0
		var ends []int
		for range random.IntN(2 * n) {
			if from, to := random.IntN(n), random.IntN(n); !acyclic || from < to {
				ends = append(ends, from, to)
			}
		}
		g := draw(n, ends...)
		for i, a := range g.Boxes {
			require.True(t, a.X >= 0 && a.Y >= 0 && a.X+boxWidth <= g.Width && a.Y+boxHeight <= g.Height, "seed %d: box %d is outside", seed, i)
			for j, b := range g.Boxes[:i] {
				require.True(t, a.X != b.X || max(a.Y-b.Y, b.Y-a.Y) > boxHeight, "seed %d: boxes %d and %d overlap", seed, i, j)
			}
		}
		for _, a := range g.Arrows {
			require.True(t, !acyclic || g.Boxes[a.From].X < g.Boxes[a.To].X, "seed %d: %v runs backwards", seed, a)
			from, to := g.Boxes[a.From], g.Boxes[a.To]
			for i, b := range g.Boxes {
				require.False(t, from.X < b.X && b.X < to.X && max(from.Y-b.Y, b.Y-from.Y) <= boxHeight/2, "seed %d: %v runs through box %d", seed, a, i)
			}
		}
	}
}

func TestLongTextsKeepBothEnds(t *testing.T) {
	for text, want := range map[string]string{
		"orders": "orders", "warehouse-17": "ware…-17", "WAREHOUSE-17": "WAR…-17", strings.Repeat("订单", 10): "订单…订单",
	} {
		require.Equal(t, want, shorten(text, 70))
	}
}
