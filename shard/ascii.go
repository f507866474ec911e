package shard

// caseBit is set in a lower-case ASCII letter, and clear in its capital.
const caseBit = 'a' - 'A'

// lowerASCII turns the letters A to Z into lower case, in place.
func lowerASCII(text []byte) {
	for i, c := range text {
		if 'A' <= c && c <= 'Z' {
			text[i] |= caseBit
		}
	}
}
