#!/usr/bin/env bash
# Makes the folder `files` anew, with OpenSSL 3 and keytool: key files as people have them.
# The keys protect nothing. Every password is "secret".
set -euo pipefail

cd "$(dirname "$0")"
rm -rf files
mkdir files
cd files

days=36500
names=subjectAltName=DNS:localhost,IP:127.0.0.1
authority=basicConstraints=critical,CA:TRUE
pass=(-passout pass:secret)
store=(-storepass secret -noprompt)

ec_key() {
    openssl genpkey -algorithm EC -pkeyopt "ec_paramgen_curve:$2" -out "$1.key"
}

# issue NAME ISSUER SUBJECT [EXTENSIONS]: signs NAME.key into NAME.pem.
issue() {
    local extensions=()
    if [ $# -gt 3 ]; then
        printf '%b\n' "$4" >extensions.tmp
        extensions=(-extfile extensions.tmp)
    fi
    openssl req -new -utf8 -key "$1.key" -subj "$3" -out "$1.tmp"
    openssl x509 -req -in "$1.tmp" -CA "$2.pem" -CAkey "$2.key" -days "$days" "${extensions[@]}" -out "$1.pem"
}

# A root, an intermediate CA, and a leaf for each kind of key.
ec_key root P-256
openssl req -x509 -key root.key -subj /CN=root -days "$days" -addext "$names" -out root.pem
ec_key intermediate P-256
issue intermediate root /CN=intermediate "$authority"
openssl genrsa -out rsa.key 2048
openssl genrsa -out rsa-1024.key 1024
ec_key ec P-256
ec_key p384 P-384
ec_key p521 P-521
openssl genpkey -algorithm ED25519 -out ed25519.key
for name in rsa rsa-1024 ec p384 p521 ed25519; do
    issue "$name" intermediate "/CN=$name" "$names"
done
cat intermediate.pem root.pem >cas.pem

# Certificates for the key of `ec` that are refused, or have unusual names.
for name in version-1 no-names client-only odd-name two-names; do
    cp ec.key "$name.key"
done
issue version-1 root /CN=localhost
issue no-names root /CN=localhost basicConstraints=CA:FALSE
issue client-only root /CN=billing "$names\nextendedKeyUsage=clientAuth"
issue odd-name root '/DC=org/C=DE/O=Müller, Söhne \+ "Co" <a=b>;#/OU=a+UID=7/CN= billing /emailAddress=a@example.org' "$names"
issue two-names root /CN=billing/CN=admin "$names"
rm version-1.key no-names.key client-only.key odd-name.key two-names.key
openssl req -new -key ec.key -subj /CN=ec -out request.pem

# The same keys in other forms.
openssl rsa -in rsa.key -traditional -out rsa-pkcs1.key
openssl rsa -in rsa.key -traditional -outform DER -out rsa-pkcs1.der
openssl rsa -in rsa.key -traditional -des3 "${pass[@]}" -out rsa-traditional-des3.key
openssl ecparam -name prime256v1 -out ec-sec1.key
openssl ec -in ec.key >>ec-sec1.key
openssl ec -in ec.key -outform DER -out ec-sec1.der
openssl ec -in ec.key -no_public -out ec-no-public.key
openssl pkcs8 -topk8 -in ec.key -nocrypt -outform DER -out ec-pkcs8.der
for cipher in aes128 aes192 aes256 camellia128; do
    openssl ec -in ec.key "-$cipher" "${pass[@]}" -out "ec-traditional-$cipher.key"
done
encrypt() {
    openssl pkcs8 -provider default -provider legacy -topk8 -in ec.key "${pass[@]}" -out "$@"
}
encrypt ec-aes256.key
encrypt ec-aes256.der -outform DER -iter 2
encrypt ec-des3-sha1.key -v2 des3 -v2prf hmacWithSHA1
encrypt ec-scrypt.der -outform DER -scrypt -scrypt_N 16
encrypt ec-pbe-sha1-3des.key -v1 PBE-SHA1-3DES
encrypt ec-pbe-md5-des.key -v1 PBE-MD5-DES
openssl x509 -in ec.pem -outform DER -out ec.der
openssl x509 -in root.pem -outform DER -out root.der
openssl crl2pkcs7 -nocrl -certfile ec.pem -certfile cas.pem -out chain.p7b
openssl pkcs7 -in chain.p7b -outform DER -out chain-der.p7b

# OpenSSL's key stores and trust store.
export_store() {
    openssl pkcs12 -export -in ec.pem -inkey ec.key -certfile cas.pem -out "$@"
}
export_store openssl.p12 "${pass[@]}"
export_store openssl-legacy.p12 "${pass[@]}" -legacy
export_store openssl-rc4.p12 "${pass[@]}" -legacy -keypbe PBE-SHA1-RC4-128
export_store openssl-empty-password.p12 -passout pass:
export_store openssl-plain.p12 -passout pass: -keypbe NONE -certpbe NONE -nomac
openssl pkcs12 -in openssl.p12 -passin pass:secret "${pass[@]}" -out openssl-unpacked.pem
openssl pkcs12 -export -nokeys -in root.pem "${pass[@]}" -out openssl-trust.p12

# keytool_store FILE ALGORITHM [OPTION...]: a key store by the steps of Kafka's manual.
keytool_store() {
    local options=(-keystore "$1" -alias broker "${store[@]}" "${@:3}")
    keytool -genkeypair "${options[@]}" -keypass secret -keyalg "$2" -dname CN=keytool -validity "$days"
    keytool -certreq "${options[@]}" -file request.tmp
    echo "$names" >extensions.tmp
    openssl x509 -req -in request.tmp -CA intermediate.pem -CAkey intermediate.key -days "$days" -extfile extensions.tmp -out signed.tmp
    cat cas.pem >>signed.tmp
    keytool -importcert "${options[@]}" -file signed.tmp
}
keytool_store keytool-rsa.jks RSA -storetype PKCS12
keytool_store keytool-ec.p12 EC
keytool_store keytool-legacy.p12 EC -J-Dkeystore.pkcs12.legacy
keytool_store real.jks EC -storetype JKS
keytool -importcert -keystore keytool-trust.p12 "${store[@]}" -alias root -file root.pem
keytool -importcert -keystore trust.jks -storetype JKS "${store[@]}" -alias root -file root.pem
keytool -importcert -keystore real.jceks -storetype JCEKS "${store[@]}" -alias root -file root.pem
cp keytool-ec.p12 keytool-two-keys.p12
keytool -genkeypair -keystore keytool-two-keys.p12 "${store[@]}" -alias second -keyalg EC -dname CN=second

# A self-signed certificate that is not a CA, and a certificate that its key has signed.
keytool -genkeypair -keystore pinned.p12 "${store[@]}" -alias pinned -keyalg EC -dname CN=pinned -validity "$days" -ext SAN=dns:localhost
keytool -exportcert -keystore pinned.p12 "${store[@]}" -alias pinned -rfc -file pinned.pem
keytool -gencert -keystore pinned.p12 "${store[@]}" -alias pinned -infile request.pem -validity "$days" -ext SAN=dns:localhost -rfc -outfile signed-by-pinned.pem

# Revocation lists of the root, before and after it revokes `client-only`.
printf '[ca]\ndefault_ca=own\n[own]\ndatabase=index.tmp\ndefault_md=sha256\ndefault_crl_days=1\n' >ca.tmp
touch index.tmp
revocations=(openssl ca -config ca.tmp -cert root.pem -keyfile root.key)
"${revocations[@]}" -gencrl -out version-1.crl
echo crlnumber=number.tmp >>ca.tmp
echo 01 >number.tmp
"${revocations[@]}" -gencrl -out before.crl
"${revocations[@]}" -revoke client-only.pem
"${revocations[@]}" -gencrl -out after.crl
openssl crl -in after.crl -outform DER -out after-der.crl

rm ./*.tmp* intermediate.key
chmod 644 ./*
