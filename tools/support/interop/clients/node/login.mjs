// How each client connects; ../logins.sh describes the environment.
import { readFileSync } from 'node:fs';

const { LOGIN, CA_FILE = '', CERT_FILE = '', KEY_FILE = '', TOKEN_FILE = '', LOGIN_USER, LOGIN_PASSWORD } = process.env;
const hasCertificate = LOGIN === 'certificate';

export const tls = LOGIN && {
  ca: readFileSync(CA_FILE),
  ...(hasCertificate && { cert: readFileSync(CERT_FILE), key: readFileSync(KEY_FILE) }),
};

export const sasl = LOGIN && !hasCertificate ? { mechanism: LOGIN, username: LOGIN_USER, password: LOGIN_PASSWORD } : undefined;

export const token = () => readFileSync(TOKEN_FILE, 'utf8').trim().split(' ')[1];
