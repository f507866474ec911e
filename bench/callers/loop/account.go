package loop

import (
	"math/rand/v2"
	"strconv"
	"strings"
)

// AccountBytes is the approximate size of an account's JSON.
const AccountBytes = 720

// accountForm has the attributes of an account. A verb stands for random text: %Nb for N characters of base64, %Nd for
// N digits, %Nw for a word of N syllables, and %p for a plan. %l is the number of logins.
//
// The keys are sorted by length, as PostgreSQL's jsonb sorts them, so that checking a read needs no parser.
const accountForm = `{"plan":"%p","totp":"%27b","phone":"+1555%7d","roles":["member"],` +
	`"avatar":"https://cdn.example.org/avatars/%32b.png","locale":"en-GB","logins":%l,` +
	`"address":{"zip":"%5d","city":"%3w","street":"%2d %3w Road"},"company":"%4w Ltd","customer":"cus_%15b",` +
	`"password":"$argon2id$v=19$m=65536,t=3,p=4$%22b$%43b","settings":{"theme":"dark","newsletter":false},` +
	`"verified":true,"identities":[{"subject":"%19d","provider":"google"}],` +
	`"last_login":"202%1d-11-1%1dT1%1d:3%1d:4%1dZ"}`

const (
	base64Digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	syllables    = "anbecodaelfiguhaisjokalimanoolperasetaulviweyazobrerinonstthurch" // 32 of two letters
)

var plans = [...]string{"free", "free", "pro", "team"}

// AppendAccount appends the attributes of a realistic account, whose secrets and ids do not compress. The same seed
// gives the same account. It avoids fmt, because a closed loop calls it for each request.
func AppendAccount(b []byte, seed uint64, logins int) []byte {
	random := rand.NewPCG(seed, seed)
	for form := accountForm; ; form = form[1:] {
		text, verbs, found := strings.Cut(form, "%")
		b = append(b, text...)
		if !found {
			return b
		}

		count := 0
		for form = verbs; form[0] <= '9'; form = form[1:] {
			count = 10*count + int(form[0]-'0')
		}

		var bits uint64
		for i := range max(1, count) {
			bits >>= 8
			if i%8 == 0 {
				bits = random.Uint64()
			}

			switch form[0] {
			case 'b':
				b = append(b, base64Digits[bits%64])
			case 'd':
				b = append(b, '0'+byte(bits)%10)
			case 'w':
				b = append(b, syllables[bits%32*2:][:2]...)
			case 'p':
				b = append(b, plans[bits%4]...)
			case 'l':
				b = strconv.AppendInt(b, int64(logins), 10)
			}
		}
	}
}
