//go:build linux

package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// The main rows use orders with six fields. The field id is the key, and the other five make a JSON value of about 100 bytes.
const (
	orderPrefix = "order:"
	orderDigits = 8
	maxOrders   = 100_000_000
)

// An order is a function of its number alone, so every run has the same data.
type order struct {
	id, customer, city, total string
	items                     int
	note                      string
}

var (
	cities = strings.Fields(`Amsterdam Berlin Cairo Dublin Geneva Helsinki Istanbul Jakarta Kyoto Lisbon
		Madrid Nairobi Oslo Prague Quito Rome Seoul Toronto Vienna Warsaw`)
	commonWords = strings.Fields(`after before box call deliver door evening fragile front gate gift invoice leave morning neighbor
		office parcel pickup please porch receipt ring second side standard store thanks twice weekend wrap`)
	rareWords = strings.Fields("urgent Urgent URGENT refund damaged") // one of these is in 2% of the notes
)

func orderKey(i int) string { return fmt.Sprintf("%s%0*d", orderPrefix, orderDigits, i) }

func newOrder(i int) order {
	r := rand.New(rand.NewPCG(uint64(i), 1))
	words := make([]string, 4)
	for w := range words {
		words[w] = commonWords[r.IntN(len(commonWords))]
	}
	if r.IntN(50) == 0 {
		words[r.IntN(len(words))] = rareWords[r.IntN(len(rareWords))]
	}
	// All programs print such a total as it is written here.
	total := strconv.FormatFloat(float64(r.IntN(20_000))/100, 'f', 2, 64)
	return order{
		id: orderKey(i), customer: fmt.Sprintf("c%05d", r.IntN(30_000)), city: cities[r.IntN(len(cities))],
		total: strings.TrimSuffix(total, "0"), items: 1 + r.IntN(9), note: strings.Join(words, " "),
	}
}

// fields returns the JSON value of the order without its braces.
func (o order) fields() string {
	return fmt.Sprintf(`"customer":"%s","city":"%s","total":%s,"items":%d,"note":"%s"`, o.customer, o.city, o.total, o.items, o.note)
}

// shuffled maps the numbers below b.values to the same numbers in a scattered order. The factor is a prime above maxOrders.
func (b *bench) shuffled(i int) int { return int(uint64(i) * 2654435761 % uint64(b.values)) }

// ordersJSON returns a file of JSON lines with all orders, not sorted by key.
func (b *bench) ordersJSON() string {
	return b.file("orders.jsonl", "", b.values, func(w io.Writer, i int) {
		o := newOrder(b.shuffled(i))
		fmt.Fprintf(w, "{\"id\":\"%s\",%s}\n", o.id, o.fields())
	})
}

// ordersCSV returns the same orders as a CSV file.
func (b *bench) ordersCSV() string {
	return b.file("orders.csv", "id,customer,city,total,items,note\n", b.values, func(w io.Writer, i int) {
		o := newOrder(b.shuffled(i))
		fmt.Fprintf(w, "%s,%s,%s,%s,%d,%s\n", o.id, o.customer, o.city, o.total, o.items, o.note)
	})
}

// ordersInGerman returns orders as a German spreadsheet saves them, with a date in place of the city.
func (b *bench) ordersInGerman() string {
	return b.file("orders-de.csv", "id;customer;sold;total;items;note\n", b.values, func(w io.Writer, i int) {
		n := b.shuffled(i)
		o := newOrder(n)
		total := fmt.Sprintf("%d,%02d", n%997, n%100)
		if thousands := n % 23; thousands > 0 {
			total = fmt.Sprintf("%d.%03d,%02d", thousands, n%997, n%100)
		}
		sold := time.Date(2020, 1, 1+n%2500, 0, 0, 0, 0, time.UTC).Format("02.01.2006")
		fmt.Fprintf(w, "%s;%s;%s;%s;%d;%s\n", o.id, o.customer, sold, total, o.items, o.note)
	})
}
