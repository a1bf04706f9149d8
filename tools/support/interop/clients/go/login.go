package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"

	"github.com/IBM/sarama"
	kafkasasl "github.com/segmentio/kafka-go/sasl"
	kafkaplain "github.com/segmentio/kafka-go/sasl/plain"
	kafkascram "github.com/segmentio/kafka-go/sasl/scram"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	xdgscram "github.com/xdg-go/scram"
)

// How each client connects; ../logins.sh describes the environment.
var login, user, password = os.Getenv("LOGIN"), os.Getenv("LOGIN_USER"), os.Getenv("LOGIN_PASSWORD")

// tlsConfig is nil for plain TCP.
func tlsConfig() *tls.Config {
	if login == "" {
		return nil
	}
	ca, err := os.ReadFile(os.Getenv("CA_FILE"))
	check(err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	if login == "certificate" {
		certificate, err := tls.LoadX509KeyPair(os.Getenv("CERT_FILE"), os.Getenv("KEY_FILE"))
		check(err)
		config.Certificates = []tls.Certificate{certificate}
	}
	return config
}

func token() string {
	words, err := os.ReadFile(os.Getenv("TOKEN_FILE"))
	check(err)
	return strings.Fields(string(words))[1]
}

func franzLogin() []kgo.Opt {
	if login == "" {
		return nil
	}
	options := []kgo.Opt{kgo.DialTLSConfig(tlsConfig())}
	switch login {
	case "PLAIN":
		return append(options, kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
	case "SCRAM-SHA-256":
		return append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		return append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	case "OAUTHBEARER":
		provide := func(context.Context) (oauth.Auth, error) { return oauth.Auth{Token: token()}, nil }
		return append(options, kgo.SASL(oauth.Oauth(provide)))
	}
	return options
}

func kafkaGoMechanism() kafkasasl.Mechanism {
	if login == "PLAIN" {
		return kafkaplain.Mechanism{Username: user, Password: password}
	}
	hashes := map[string]kafkascram.Algorithm{"SCRAM-SHA-256": kafkascram.SHA256, "SCRAM-SHA-512": kafkascram.SHA512}
	if hashes[login] == nil {
		return nil
	}
	mechanism, err := kafkascram.Mechanism(hashes[login], user, password)
	check(err)
	return mechanism
}

func saramaLogin(config *sarama.Config) {
	config.Net.TLS.Enable, config.Net.TLS.Config = login != "", tlsConfig()
	sasl := &config.Net.SASL
	sasl.Enable, sasl.Mechanism = login != "" && login != "certificate", sarama.SASLMechanism(login)
	sasl.User, sasl.Password, sasl.TokenProvider = user, password, saramaTokens{}
	sasl.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &saramaScram{} }
	// The old handshake, after which the tokens travel without a request around them.
	if login == "PLAIN" {
		sasl.Version, config.ApiVersionsRequest = sarama.SASLHandshakeV0, false
	}
}

type saramaTokens struct{}

func (saramaTokens) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: token()}, nil
}

// saramaScram is needed because sarama leaves SCRAM to the application.
type saramaScram struct{ *xdgscram.ClientConversation }

func (s *saramaScram) Begin(user, password, authzID string) error {
	hash := xdgscram.SHA256
	if login == "SCRAM-SHA-512" {
		hash = xdgscram.SHA512
	}
	client, err := hash.NewClient(user, password, authzID)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}
