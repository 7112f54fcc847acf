package stentor

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// SignerConfig names an app and its key.
type SignerConfig struct {
	App string
	// KeyID is the `kid` under which the cluster has the public key.
	KeyID string
	// Key is an Ed25519, P-256 or RSA private key as PEM.
	Key []byte
	// Issuer and Audience are optional.
	Issuer, Audience string
}

// Claims describe a token. Only User is required.
type Claims struct {
	User, Device, DeviceKind string
	Admin, Guest             bool
	// Lifetime is 1 hour by default.
	Lifetime time.Duration
	// IssuedAt is now by default.
	IssuedAt time.Time
	// Extra has more claims. They cannot be among those that the other fields set.
	Extra map[string]any
}

// Signer signs an app's tokens.
type Signer struct {
	app, keyID, issuer, audience string
	method                       jwt.SigningMethod
	key                          any
}

const maxUserBytes = 128

var reservedClaims = []string{"app", "iss", "aud", "sub", "dev", "dvk", "adm", "gst", "iat", "exp"}

// NewSigner parses the key, whose type selects the algorithm.
func NewSigner(config SignerConfig) (*Signer, error) {
	if config.App == "" || config.KeyID == "" {
		return nil, malformed("a signer needs App and KeyID")
	}
	signer := &Signer{app: config.App, keyID: config.KeyID, issuer: config.Issuer, audience: config.Audience}
	signer.key = parseKey(config.Key)
	switch key := signer.key.(type) {
	case ed25519.PrivateKey:
		signer.method = jwt.SigningMethodEdDSA
	case *ecdsa.PrivateKey:
		if key.Curve == elliptic.P256() {
			signer.method = jwt.SigningMethodES256
		}
	case *rsa.PrivateKey:
		if key.N.BitLen() >= 2048 {
			signer.method = jwt.SigningMethodRS256
		}
	}
	if signer.method == nil {
		return nil, malformed("the key must be a private key as PEM: Ed25519, P-256, or RSA with at least 2,048 bits")
	}
	return signer, nil
}

func parseKey(text []byte) any {
	// `openssl ecparam -genkey` writes the curve's parameters before the key.
	if _, key, found := strings.Cut(string(text), "-----END EC PARAMETERS-----"); found {
		text = []byte(key)
	}
	if key, err := jwt.ParseEdPrivateKeyFromPEM(text); err == nil {
		return key
	}
	if key, err := jwt.ParseECPrivateKeyFromPEM(text); err == nil {
		return key
	}
	if key, err := jwt.ParseRSAPrivateKeyFromPEM(text); err == nil {
		return key
	}
	return nil
}

// Sign returns a token.
func (s *Signer) Sign(claims Claims) (string, error) {
	if claims.User == "" || len(claims.User) > maxUserBytes || strings.Contains(claims.User, "/") {
		return "", &Error{Reason: "BAD_ID", Message: `a user id has 1 to 128 bytes and no "/"`}
	}
	if claims.Lifetime < 0 {
		return "", malformed("the lifetime must be positive")
	}
	if claims.Lifetime == 0 {
		claims.Lifetime = time.Hour
	}
	if claims.IssuedAt.IsZero() {
		claims.IssuedAt = time.Now()
	}
	for name := range claims.Extra {
		if slices.Contains(reservedClaims, name) {
			return "", malformed("the claim `" + name + "` cannot be an extra claim")
		}
	}
	all := jwt.MapClaims{
		"app": s.app, "iss": s.issuer, "aud": s.audience,
		"sub": claims.User, "dev": claims.Device, "dvk": claims.DeviceKind, "adm": claims.Admin, "gst": claims.Guest,
		// With whole seconds, a revocation would also hit the tokens of the rest of its second.
		"iat": float64(claims.IssuedAt.UnixMilli()) / 1000,
		"exp": float64(claims.IssuedAt.Add(claims.Lifetime).UnixMilli()) / 1000,
	}
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == "" || value == false })
	maps.Copy(all, claims.Extra)
	token := jwt.NewWithClaims(s.method, all)
	token.Header["kid"] = s.keyID
	signed, err := token.SignedString(s.key)
	if err != nil {
		return "", malformed(err.Error())
	}
	return signed, nil
}
