package size

import (
	"math/rand"
	"testing"
	"testing/quick"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]int64{
		"50MB": 50e6, "50 MiB/s": 50 << 20, "1.5g": 1.5e9, "2000000": 2e6, "100 kB": 100e3, "7b": 7, "1T": 1e12, " 3 tib ": 3 << 40, "0": 0,
		"": -1, "x": -1, "-5MB": -1, "MB": -1, "1e30": -1, "nan": -1, "inf": -1, "5 potatoes": -1,
	} {
		got, err := Parse(text)
		if want == -1 != (err != nil) || err == nil && got != want {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestText(t *testing.T) {
	for n, want := range map[int64]string{0: "0 bytes", 999: "999 bytes", 50e3: "50 kB", 1e6: "1 MB", 4096e6: "4096 MB", 10e9: "10.0 GB", 1234567e6: "1234.6 GB"} {
		if got := Text(n); got != want {
			t.Errorf("%d: %s, want %s", n, got, want)
		}
	}
}

// Parse reads the output of Text, to the precision printed.
func TestTextIsRead(t *testing.T) {
	if err := quick.Check(func(n uint32, shift uint8) bool {
		size := int64(n) << (shift % 30)
		text := Text(size)
		got, err := Parse(text)
		return err == nil && Text(got) == text && got <= size+50e6 && got >= size*9/10-1000
	}, &quick.Config{Rand: rand.New(rand.NewSource(1))}); err != nil {
		t.Error(err)
	}
}
