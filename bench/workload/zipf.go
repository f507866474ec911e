package workload

import "math"

// theta is the skew of the Zipfian distribution. The value is YCSB's default.
const theta = 0.99

// Zipf is a Zipfian distribution over the ranks 0 to n-1. Like YCSB, it uses the method of Gray et al., "Quickly
// generating billion-record synthetic databases" (SIGMOD 1994).
type Zipf struct {
	n, zeta, alpha, eta float64
	zeta2               float64 // the sum of 1/k^theta for k = 1 and 2; zeta is the same sum for k = 1 to n
}

// newZipf precomputes the distribution over n ranks, in time proportional to n.
func newZipf(n uint64) Zipf {
	n = max(n, 2)
	z := Zipf{n: float64(n), alpha: 1 / (1 - theta), zeta2: 1 + math.Pow(0.5, theta)}

	for i := range n {
		z.zeta += 1 / math.Pow(float64(i+1), theta)
	}
	z.eta = (1 - math.Pow(2/z.n, 1-theta)) / (1 - z.zeta2/z.zeta)

	return z
}

// rank maps a uniformly distributed random number to a rank.
func rank(z Zipf, random uint64) uint64 {
	u := float64(random>>11) / (1 << 53)

	switch scaled := u * z.zeta; {
	case scaled < 1:
		return 0
	case scaled < z.zeta2:
		return 1
	}

	r := z.n * math.Pow(z.eta*u-z.eta+1, z.alpha)
	return min(uint64(r), uint64(z.n)-1)
}
