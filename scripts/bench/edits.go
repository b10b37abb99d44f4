//go:build linux

package main

// These rows set a field of many records in one transaction. sqlite3 keeps the same JSON values in
// a table of keys and values, and both programs must end with the same bytes.

// editAll adds a field to every order.
func (b *bench) editAll() error {
	return b.editOrders("`edit --set` of all records", []string{"--prefix", orderPrefix}, "key glob '"+orderPrefix+"*'")
}

// editTenth adds a field to a tenth of the orders, which are scattered over all keys.
func (b *bench) editTenth() error {
	return b.editOrders("`edit --set` of a tenth, selected with `-w`", []string{"-w", "total<20"}, "value->>'total' < 20")
}

func (b *bench) editOrders(title string, selection []string, where string) error {
	return b.measure(row{
		title: title,
		kvsh: func(k *binary) job {
			path, source := b.temp("edit.kv"), b.fresh(k)
			edit := k.command(path, append([]string{"edit", "-y", "--set", "owner=ada"}, selection...)...)
			return b.writing(func() { b.copyTo(path, source) }, edit, k.command(path, "list", "-v").answering(sameLines))
		},
		peers: []peer{{"sqlite3", func() job {
			path, source := b.temp("edit.db"), b.sqlitePairs()
			update := sqlite(path, writePragmas, "update kv set value = json_set(value, '$.owner', 'ada') where "+where)
			return b.writing(func() { b.copyTo(path, source) }, update, sqlite(path, nil, "select * from kv").answering(sameLines))
		}}},
		limits:        []limit{{0.5, "sqlite3"}},
		maxPrivateMiB: maxPrivateMiB,
	})
}
