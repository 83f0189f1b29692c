package main

import (
	"bytes"
	"compress/gzip"
	"testing"
)

// Objects that compress better than benchmarks/README.md says would flatter a store that compresses.
func TestObjectsAreAsDocumented(t *testing.T) {
	for size, value := range map[int][]byte{6000: podValue(1), 500: nodeLeaseValue(1), 700: eventValue(1)} {
		var packed bytes.Buffer
		writer := gzip.NewWriter(&packed)
		must(writer.Write(value))
		check(writer.Close())
		t.Logf("%d bytes compress to %d", len(value), packed.Len())
		if len(value) < size*9/10 || len(value) > size*11/10 || packed.Len() < len(value)*3/10 {
			t.Errorf("want about %d bytes, which compress to about a third or more", size)
		}
	}
}
