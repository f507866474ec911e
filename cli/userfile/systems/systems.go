// Package systems describes the exports of other account systems, for "import --from".
package systems

import (
	"slices"
	"strings"
)

// The attributes that mean the same for every system.
const (
	PasswordKey = "password"      // the hash
	BlockKey    = "login_blocked" // true, or the time until which the account may not log in
)

// LockSecondsKey is the field in which Clerk says how long a lock lasts after the export.
const LockSecondsKey = "lockout_expires_in_seconds"

// Block is a field that keeps an account from logging in, unless it is empty.
type Block struct {
	Title       string
	Unless      string // the value that does not block
	IsEnd       bool   // the value is the time at which the block ends
	SecondsLeft string // the title of the field that says how long it lasts
}

// System describes one kind of export. The zero value describes a file that has Tandem's own fields.
type System struct {
	From  string // the value of --from
	Signs string // titles that identify an export: all of those joined by +, in any of the alternatives between |
	Hints string // like Signs, but too common to count unless --from names the system and no other id fits

	NotAccounts string // signs of the system's other records that have an account's fields
	NeedsSigns  bool   // any of its tables may have ids and emails, so these show no accounts

	// Where the fields are, in the syntax of --map. Stored ids derive from ID, Name and Email, so these must not change.
	ID, Name, Email, Created string
	Hash, HashDetail         string // the arguments of Password

	// Where else to look. What is found there also stays an attribute.
	NaturalKey, MoreNames, MoreEmails string

	Blocks   []Block  // the main flag comes first
	Factors  []string // paths at which an account with a second factor has a value
	Private  []string // the credentials besides the password, and what only administrators see
	JSON     []string // text that holds JSON
	Booleans []string // as text or numbers, false would pass for true in most languages

	Lift     string // a member whose own members count as the account's
	Null     string // how the system's tool writes NULL, if its tables come straight from a database
	Columns  string // the titles of a table, if it has no header
	IDPrefix string
	InUTC    bool   // times without a zone are usually in UTC
	OnlyHash bool   // the file adds passwords to users that exist
	Remark   string // what the user must know about passwords

	HashesApart      bool // the passwords come in another file
	HasModels        bool // a dump has the records of all tables; see Models
	ScramblesDeleted bool // a deleted account stays, with a digest in place of its email
}

var all = []System{{
	From: "auth0", Signs: "user_id+email_verified|user_id+logins_count|user_id+identities|Id+Email Verified+Created At",
	ID: "user_id|id", Name: "name|given_name+family_name", Created: "created_at", Hash: "passwordHash", HashesApart: true,
	Private: []string{"identities"}, JSON: []string{"app_metadata", "user_metadata", "identities"},
	Booleans: []string{"email_verified", "phone_verified", "blocked"},
	Blocks:   []Block{{Title: "blocked", Unless: "false"}, {Title: "deleted", Unless: "false"}},
	Factors:  []string{"multifactor", "mfa_factors"},
	Remark:   "Auth0's support sends the password hashes in a separate file; import it next, with the same command",
}, {
	From: "auth0", Signs: "_id+connection|_id+tenant|_id+passwordHash+email_verified", OnlyHash: true,
	Hints: "_id|_ID|_Id|_id.$oid|alt_id", ID: "alt_id|_id|_id.$oid", IDPrefix: "auth0|", Hash: "passwordHash",
}, {
	From: "firebase", Signs: "localId",
	ID: "localId", Name: "displayName", Created: "createdAt", Hash: "passwordHash", HashDetail: "salt",
	JSON: []string{"customAttributes"}, Booleans: []string{"emailVerified", "disabled"},
	Columns: "localId,email,emailVerified,passwordHash,salt,displayName,photoUrl," +
		"googleId,googleEmail,googleName,googlePhotoUrl,facebookId,facebookEmail,facebookName,facebookPhotoUrl," +
		"twitterId,twitterEmail,twitterName,twitterPhotoUrl,githubId,githubEmail,githubName,githubPhotoUrl," +
		"createdAt,lastSignedInAt,phoneNumber,disabled,customAttributes," +
		"appleId,appleEmail,appleName,applePhotoUrl,microsoftId,microsoftEmail,microsoftName,microsoftPhotoUrl," +
		"gameCenterId,gameCenterEmail,gameCenterName,gameCenterPhotoUrl," +
		"playGamesId,playGamesEmail,playGamesName,playGamesPhotoUrl," +
		"linkedinId,linkedinEmail,linkedinName,linkedinPhotoUrl,yahooId,yahooEmail,yahooName,yahooPhotoUrl",
	Blocks:  []Block{{Title: "disabled", Unless: "false"}},
	Factors: []string{"mfaInfo", "multiFactor.enrolledFactors"},
	Remark:  "save the password hash parameters from Firebase's console; no hash can be verified without them",
}, {
	From: "keycloak", Signs: "username+createdTimestamp|username+credentials|username+realmRoles",
	ID: "id|username", Name: "firstName+lastName", Created: "createdTimestamp",
	Factors: []string{"totp", "credentials.otp", "credentials.totp", "credentials.hotp", "credentials.webauthn"},
	Hash:    "credentials.password", Private: []string{"credentials"}, Blocks: []Block{{Title: "enabled", Unless: "true"}},
}, {
	From: "cognito", Signs: "Username+Attributes|Username+UserStatus|cognito:username", Lift: "Attributes",
	ID: "sub|cognito:username|Username", Name: "name|given_name+middle_name+family_name", Created: "UserCreateDate",
	Booleans: []string{"email_verified", "phone_number_verified", "cognito:mfa_enabled", "Enabled"},
	Blocks:   []Block{{Title: "Enabled", Unless: "true"}}, MoreEmails: "UserAttributes.email.Value",
	MoreNames: "UserAttributes.name.Value|UserAttributes.given_name.Value+UserAttributes.family_name.Value",
	Factors:   []string{"MFAOptions", "UserMFASettingList", "cognito:mfa_enabled"},
	Remark:    "Cognito's list of users has no password hashes, so they need new passwords",
}, {
	From: "supabase", Signs: "raw_user_meta_data|aud+encrypted_password", NotAccounts: "identity_data", Null: "null",
	ScramblesDeleted: true,
	Name: "raw_user_meta_data.full_name|raw_user_meta_data.name|raw_user_meta_data.display_name|" +
		"raw_user_meta_data.first_name+raw_user_meta_data.last_name",
	MoreNames: "user_metadata.full_name|user_metadata.name|first_name+last_name",
	Created:   "created_at", Hash: "encrypted_password",
	Blocks: []Block{{Title: "banned_until", IsEnd: true}, {Title: "deleted_at"}},
	Private: []string{"confirmation_token", "recovery_token", "email_change_token_new", "email_change_token_current",
		"phone_change_token", "reauthentication_token"},
	JSON:     []string{"raw_user_meta_data", "raw_app_meta_data"},
	Factors:  []string{"factors"},
	Booleans: []string{"is_super_admin", "is_sso_user", "is_anonymous"},
}, {
	From: "clerk", Signs: "primary_email_address|password_digest+password_hasher|primary_email_address_id",
	Name: "first_name+last_name", Email: "primary_email_address", Created: "created_at",
	Hash: "password_digest", HashDetail: "password_hasher", Booleans: []string{"banned"},
	MoreEmails: "email_addresses|verified_email_addresses",
	Blocks: []Block{{Title: "banned", Unless: "false"},
		{Title: "locked", Unless: "false", SecondsLeft: LockSecondsKey}},
	Factors: []string{"totp_secret", "two_factor_enabled"},
	Private: []string{"totp_secret", "backup_codes", "private_metadata"},
	JSON:    []string{"public_metadata", "private_metadata", "unsafe_metadata"},
}, {
	From: "kratos", Signs: "traits+schema_id",
	Name:  "traits.name.first+traits.name.last|traits.first_name+traits.last_name|traits.name",
	Email: "traits.email|traits.emails.0", Created: "created_at",
	Hash: "credentials.password.config.hashed_password", Private: []string{"credentials", "metadata_admin"},
	Factors:   []string{"credentials.totp", "credentials.lookup_secret", "credentials.webauthn.config.credentials"},
	MoreNames: "traits.firstName+traits.lastName|traits.given_name+traits.family_name",
	Blocks:    []Block{{Title: "state", Unless: "active"}},
}, {
	From: "django", Signs: "model+fields|password+date_joined|password+is_superuser", InUTC: true,
	Lift: "fields", HasModels: true, NotAccounts: "history_type+history_date|pgh_label", Null: `\N`,
	ID: "pk|id", Name: "first_name+last_name|full_name|name", Created: "date_joined", Hash: "password",
	Booleans:   []string{"is_superuser", "is_staff", "is_active"},
	NaturalKey: "username|email", Blocks: []Block{{Title: "is_active", Unless: "true"}},
}, {
	From: "pocketbase", Signs: "emailVisibility|tokenKey", NeedsSigns: true, InUTC: true, Null: `\N`,
	Created: "created", Hash: "password|passwordHash", Private: []string{"tokenKey"},
	Booleans: []string{"emailVisibility", "verified"},
}}

// Choose returns the system that --from names. If that has several kinds of export, a record's titles decide.
func Choose(from string, titles []string) (chosen System) {
	for _, system := range all {
		hinted := HasSigns(titles, system.Hints) && !HasSigns(titles, chosen.ID)
		if system.From == from && (chosen.From == "" || HasSigns(titles, system.Signs) || hinted) {
			chosen = system
		}
	}
	return chosen
}

// firebaseWidths are the numbers of columns that the versions of Firebase's CSV have, the latest first.
var firebaseWidths = []int{52, 28, 27, 26, 25}

// Titles returns the titles of a system's table without a header, whose longest row has a number of cells. The last
// one is empty, because each row ends with a comma.
func Titles(system System, cells int) []string {
	version := max(0, slices.IndexFunc(firebaseWidths, func(width int) bool { return width <= cells }))

	return append(strings.Split(system.Columns, ",")[:firebaseWidths[version]], "")
}

// Recognize returns the name of the system whose records have these titles, or "".
func Recognize(titles []string) string {
	for _, system := range all {
		if HasSigns(titles, system.Signs) {
			return system.From
		}
	}

	// Firebase writes no header, so these are the cells of its first user.
	if len(titles) >= 28 && (titles[2] == "true" || titles[2] == "false") {
		return "firebase"
	}
	return ""
}

// PrivateKeys returns the attributes that get the credentials of a system's accounts.
func PrivateKeys(system System) []string {
	if system.Hash == "" {
		return system.Private
	}
	return append([]string{PasswordKey}, system.Private...)
}

// HasSigns reports whether titles match signs, which are written like System.Signs.
func HasSigns(titles []string, signs string) bool {
	if signs == "" {
		return false
	}
	for set := range strings.SplitSeq(signs, "|") {
		if !slices.ContainsFunc(strings.Split(set, "+"), func(sign string) bool { return !slices.Contains(titles, sign) }) {
			return true
		}
	}
	return false
}
