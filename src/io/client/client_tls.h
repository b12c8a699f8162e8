/* client_tls.h - how a client checks a server's certificate. Zeroed, it requires TLS 1.2 or later, and a certificate
 * for the server's name from one of the system's CAs. */
#ifndef ROOST_CLIENT_TLS_H
#define ROOST_CLIENT_TLS_H

struct client_tls {
	const char *ca_file;              /* replaces the system's CA bundle; NULL: it does not */
	bool ignores_ca_directory;        /* with CA_FILE: the system's directory of CAs is not trusted either */
	const char *cert_file, *key_file; /* the client's own certificate; NULL: none */
	bool is_unverified;               /* any certificate is accepted */
	bool wants_cluster_certificate;   /* ask a frontend for that, and not for a public one; not for HTTPS */
	bool allows_old_versions;         /* the TLS library's configuration sets the lowest version */
};

#endif
