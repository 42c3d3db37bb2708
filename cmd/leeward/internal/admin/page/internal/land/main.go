// Command land creates the base map of the console. It reads land areas as TopoJSON, and writes a JavaScript module with one SVG path,
// projected and simplified. See assets/README.md for the source of the map.
//
//	go run ./cmd/leeward/internal/admin/page/internal/land land-110m.json >cmd/leeward/internal/admin/page/assets/land.js
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"slices"
	"strings"

	"leeward/internal/util"
)

const (
	width       = 1800 // units of the map for 360 degrees
	north       = 80.  // latitudes at the edges
	south       = -57.
	tolerance   = 1.5 // greatest distance between a line and the real coast, in units
	smallIsland = 9   // islands with a smaller area, in square units, are left out
)

// topology has the used parts of TopoJSON. Each point of an arc is the difference from the previous one.
type topology struct {
	Arcs      [][][2]float64 `json:"arcs"`
	Transform struct {
		Scale, Translate [2]float64
	} `json:"transform"`
	Objects struct {
		Land struct {
			Geometries []struct {
				Arcs [][][]int `json:"arcs"`
			} `json:"geometries"`
		} `json:"land"`
	} `json:"objects"`
}

type point struct{ x, y float64 }

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: land land-110m.json >land.js")
	}
	data, err := os.ReadFile(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	var t topology
	if err := json.Unmarshal(data, &t); err != nil {
		log.Fatal(err)
	}
	var path strings.Builder
	for _, g := range t.Objects.Land.Geometries {
		for _, polygon := range g.Arcs {
			for _, ring := range polygon {
				points, shift := unwrap(t.ring(ring))
				write(&path, simplify(moveAndClip(points, 0)))
				if shift != 0 {
					write(&path, simplify(moveAndClip(points, shift)))
				}
			}
		}
	}
	fmt.Printf("// Made with Natural Earth (public domain) by internal/land: do not edit.\n"+
		"export const width = %d, height = %d\nexport const path = '%s'\n", width, int(math.Ceil(y(south))), path.String())
}

// y returns the distance of a latitude from the top of the map, in the Patterson projection. geometry.js has the same function.
func y(lat float64) float64 {
	p := func(lat float64) float64 {
		a := lat * math.Pi / 180
		s := a * a
		return a * (1.0148 + s*s*(0.23185+s*(-0.14499+s*0.02406)))
	}
	return (p(north) - p(lat)) * width / (2 * math.Pi)
}

// ring returns the points of a ring. The ring consists of arcs; ^i is arc i in reverse.
func (t *topology) ring(arcs []int) (ring []point) {
	for _, i := range arcs {
		back := i < 0
		if back {
			i = ^i
		}
		var arc []point
		var at [2]float64
		for _, d := range t.Arcs[i] {
			at = [2]float64{at[0] + d[0], at[1] + d[1]}
			lon := at[0]*t.Transform.Scale[0] + t.Transform.Translate[0]
			lat := at[1]*t.Transform.Scale[1] + t.Transform.Translate[1]
			arc = append(arc, point{(lon + 180) * width / 360, y(max(lat, south-2))})
		}
		if back {
			slices.Reverse(arc)
		}
		ring = append(ring, arc...)
	}
	return ring
}

// unwrap lets a ring that crosses the date line continue beyond the edge of the map. If shift is not 0, draw the ring a second time,
// moved by shift, because the part beyond the edge belongs at the opposite edge.
func unwrap(ring []point) (unwrapped []point, shift float64) {
	offset := 0.
	for i, p := range ring {
		if i > 0 && math.Abs(p.x-ring[i-1].x) > width/2 {
			offset += math.Copysign(width, ring[i-1].x-p.x)
		}
		p.x += offset
		unwrapped = append(unwrapped, p)
		switch {
		case p.x < 0:
			shift = width
		case p.x > width:
			shift = -width
		}
	}
	return unwrapped, shift
}

// moveAndClip moves a ring sideways, and clips it just outside the edges of the map.
func moveAndClip(ring []point, shift float64) []point {
	return util.Map(ring, func(p point) point { return point{min(max(p.x+shift, -4), width+4), p.y} })
}

// simplify removes points that are within the tolerance (Douglas-Peucker).
func simplify(line []point) []point {
	if len(line) < 3 {
		return line
	}
	first, last := line[0], line[len(line)-1]
	far, at := 0., 0
	for i, p := range line[1 : len(line)-1] {
		if d := distance(p, first, last); d > far {
			far, at = d, i+1
		}
	}
	if far <= tolerance {
		return []point{first, last}
	}
	return append(simplify(line[:at+1]), simplify(line[at:])[1:]...)
}

// distance returns the distance of p from the line through a and b.
func distance(p, a, b point) float64 {
	dx, dy := b.x-a.x, b.y-a.y
	length := math.Hypot(dx, dy)
	if length == 0 {
		return math.Hypot(p.x-a.x, p.y-a.y)
	}
	return math.Abs(dx*(p.y-a.y)-dy*(p.x-a.x)) / length
}

// write adds a ring to the path, unless it is too small or south of the map.
func write(path *strings.Builder, ring []point) {
	area, top := 0., math.Inf(1)
	for i, p := range ring {
		q := ring[(i+1)%len(ring)]
		area, top = area+p.x*q.y-q.x*p.y, min(top, p.y)
	}
	if math.Abs(area)/2 < smallIsland || top > y(south) {
		return
	}
	x, y, command := 0, 0, "M"
	for _, p := range ring[:len(ring)-1] {
		dx, dy := int(math.Round(p.x))-x, int(math.Round(p.y))-y
		x, y = x+dx, y+dy
		switch {
		case dx == 0 && dy == 0:
			continue
		case command == "":
			path.WriteString(formatRelative(dx) + formatRelative(dy))
		default:
			fmt.Fprintf(path, "%s%d%s", command, dx, formatRelative(dy))
		}
		command = map[string]string{"M": "l"}[command]
	}
	path.WriteString("z")
}

// formatRelative formats a number that follows another number in a path. A negative one needs no space.
func formatRelative(n int) string {
	if n < 0 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf(" %d", n)
}
