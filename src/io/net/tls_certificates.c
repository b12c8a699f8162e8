/* tls_certificates.c - reads the certificates of a directory. Parsing is slow, so a certificate whose files have not
 * changed is shared with the previous set. */
#include "tls_certificates.h"

#include <dirent.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "clock.h"
#include "file.h"
#include "net_address.h"
#include "tls_private.h"
#include "tls_public.h"

#define PEM_FILE_MAX (256u << 10)

/* The two files of one certificate. */
struct pem_pair {
	const char *chain_path, *key_path;
	struct bytes chain, key;
};

bool tls_certificate_is_valid(const struct tls_certificate *c)
{
	const int64_t now_s = clock_wall_s();

	return now_s >= c->begins_s && now_s < c->expires_s;
}

static void release_certificate(struct tls_certificate *c)
{
	X509_free(c->leaf);
	sk_X509_pop_free(c->chain, X509_free);
	EVP_PKEY_free(c->key);
}

static void share_certificate(struct tls_certificate *to, const struct tls_certificate *from)
{
	*to = *from;
	to->chain = X509_chain_up_ref(from->chain);
	if (to->chain == NULL || X509_up_ref(to->leaf) != 1 || EVP_PKEY_up_ref(to->key) != 1)
		abort(); /* out of memory */
}

static bool read_pem_file(struct arena *arena, const char *path, struct bytes *text_r, struct fault *why)
{
	struct buffer text = { 0 };
	struct stat file;
	bool ok;

	if (stat(path, &file) == 0 && !S_ISREG(file.st_mode))
		return fault_set(why, FAULT_OPERATOR, "%s is not a regular file", path);
	ok = file_read_all(path, PEM_FILE_MAX, &text, NULL, why);
	*text_r = bytes_make(arena_str(arena, buffer_bytes(&text)), text.n);
	OPENSSL_cleanse(text.p, text.n);
	buffer_fini(&text);
	return ok;
}

static bool reject_pem(const char *path, const char *what, struct fault *why)
{
	char text[200];

	return fault_set(why, FAULT_OPERATOR, "%s: %s: %s", path, what, tls_error(text, sizeof(text)));
}

static bool parse_chain(struct tls_certificate *c, const struct pem_pair *pem, struct fault *why)
{
	BIO *in = BIO_new_mem_buf(pem->chain.p, (int)pem->chain.n);

	c->chain = sk_X509_new_null();
	for (X509 *cert; (cert = PEM_read_bio_X509(in, NULL, NULL, (void *)"")) != NULL;) {
		if (sk_X509_push(c->chain, cert) <= 0)
			abort(); /* out of memory */
	}
	(void)BIO_free(in);
	c->leaf = sk_X509_shift(c->chain);
	if (c->leaf == NULL || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
		return reject_pem(pem->chain_path, "cannot use as certificate chain", why);
	ERR_clear_error();
	c->begins_s = tls_seconds(X509_get0_notBefore(c->leaf));
	c->expires_s = tls_seconds(X509_get0_notAfter(c->leaf));
	return X509_get_ext_by_NID(c->leaf, NID_subject_alt_name, -1) >= 0 ||
	       fault_set(why, FAULT_OPERATOR, "%s: the first certificate has no subjectAltName", pem->chain_path);
}

/* The empty password keeps OpenSSL from asking at the terminal. */
static bool parse_key(struct tls_certificate *c, const struct pem_pair *pem, struct fault *why)
{
	BIO *in = BIO_new_mem_buf(pem->key.p, (int)pem->key.n);

	c->key = PEM_read_bio_PrivateKey(in, NULL, NULL, (void *)"");
	(void)BIO_free(in);
	return (c->key != NULL || reject_pem(pem->key_path, "cannot use as private key", why)) &&
	       (X509_check_private_key(c->leaf, c->key) == 1 ||
	        reject_pem(pem->key_path, "does not belong to the certificate", why));
}

/* OpenSSL would otherwise reject a weak key or signature only during a handshake. */
static bool check_strength(const struct tls_certificate *c, const struct pem_pair *pem, struct fault *why)
{
	SSL_CTX *trial = SSL_CTX_new(TLS_server_method());
	const bool ok = trial != NULL && SSL_CTX_use_cert_and_key(trial, c->leaf, c->key, c->chain, 1) == 1;

	SSL_CTX_free(trial);
	return ok || reject_pem(pem->chain_path, "cannot use as certificate chain", why);
}

static void digest_pair(const struct pem_pair *pem, uint8_t digest_r[SHA256_DIGEST_LENGTH])
{
	uint8_t both[2 * SHA256_DIGEST_LENGTH];

	(void)SHA256(pem->chain.p, pem->chain.n, both);
	(void)SHA256(pem->key.p, pem->key.n, both + SHA256_DIGEST_LENGTH);
	(void)SHA256(both, sizeof(both), digest_r);
}

/* Fill the zeroed C from the directory PATH. After a failure C must still be released. */
static bool read_certificate(struct tls_certificate *c, const char *path, const struct tls_certificate *old,
                             struct fault *why)
{
	struct arena arena = { .is_secret = true };
	struct pem_pair pem = { .chain_path = arena_printf(&arena, "%s/fullchain.pem", path),
		                .key_path = arena_printf(&arena, "%s/privkey.pem", path) };
	bool ok = read_pem_file(&arena, pem.chain_path, &pem.chain, why) &&
	          read_pem_file(&arena, pem.key_path, &pem.key, why);

	ERR_clear_error();
	if (ok)
		digest_pair(&pem, c->digest);
	if (ok && old != NULL && memcmp(old->digest, c->digest, sizeof(c->digest)) == 0)
		share_certificate(c, old);
	else
		ok = ok && parse_chain(c, &pem, why) && parse_key(c, &pem, why) && check_strength(c, &pem, why);
	arena_fini(&arena);
	return ok;
}

static const struct tls_certificate *certificate_named(const struct tls_certificates *set, const char *name)
{
	for (size_t i = 0; i < set->count; i++) {
		if (strcmp(set->at[i].name, name) == 0)
			return &set->at[i];
	}
	return NULL;
}

static void add_certificate(struct tls_certificates *set, const char *path, const char *name,
                            const struct tls_certificate *old, struct fault_list *problems)
{
	struct tls_certificate c = { 0 };
	struct fault why;
	const bool is_read = read_certificate(&c, path, old, &why);

	if (!is_read || !tls_check_dates(c.leaf, arena_printf(&set->arena, "%s/fullchain.pem", path),
	                                 "renew it, or remove its directory", &why)) {
		fault_list_add(problems, &why);
		if (old != NULL || !is_read)
			release_certificate(&c);
		if (old != NULL)
			share_certificate(&c, old);
		else if (!is_read)
			return;
	}
	c.name = arena_str(&set->arena, bytes_of(name));
	set->at[set->count++] = c;
}

static bool is_better_certificate(const struct tls_certificate *c, const struct tls_certificate *other)
{
	if (other == NULL)
		return true;
	if (tls_certificate_is_valid(c) != tls_certificate_is_valid(other))
		return tls_certificate_is_valid(c);
	return c->expires_s > other->expires_s;
}

static void index_hosts(struct tls_certificates *set, struct tls_certificate *c)
{
	GENERAL_NAMES *names = X509_get_ext_d2i(c->leaf, NID_subject_alt_name, NULL, NULL);
	uint8_t lower[NET_HOST_MAX];

	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
		struct bytes host;

		if (name->type != GEN_DNS || ASN1_STRING_length(name->d.dNSName) > NET_HOST_MAX)
			continue;
		host = bytes_make(ASN1_STRING_get0_data(name->d.dNSName), (size_t)ASN1_STRING_length(name->d.dNSName));
		bytes_lower(lower, host);
		host.p = lower;
		if (is_better_certificate(c, map_get(&set->by_host, host)))
			(void)map_put(&set->by_host, host, c);
	}
	GENERAL_NAMES_free(names);
}

static int is_visible_entry(const struct dirent *entry)
{
	return entry->d_name[0] != '.';
}

/* Files beside the subdirectories, such as certbot's README, are ignored. */
static void add_entry(struct tls_certificates *set, const char *dir, const char *name,
                      const struct tls_certificates *old, struct fault_list *problems)
{
	const char *path = arena_printf(&set->arena, "%s/%s", dir, name);
	struct fault why;
	struct stat file;

	if (stat(path, &file) == 0 && !S_ISDIR(file.st_mode))
		return;
	if (set->count < TLS_PUBLIC_MAX) {
		add_certificate(set, path, name, certificate_named(old, name), problems);
		return;
	}
	(void)fault_set(&why, FAULT_LIMIT, "%s has more than %d certificates; the rest is ignored", dir,
	                TLS_PUBLIC_MAX);
	fault_list_add(problems, &why);
}

static void keep_all(struct tls_certificates *set, const struct tls_certificates *old)
{
	for (; set->count < old->count; set->count++) {
		share_certificate(&set->at[set->count], &old->at[set->count]);
		set->at[set->count].name = arena_str(&set->arena, bytes_of(old->at[set->count].name));
	}
}

void tls_certificates_read(struct tls_certificates *set, const char *dir, const struct tls_certificates *old,
                           struct fault_list *problems)
{
	struct dirent **entries = NULL;
	const int count = scandir(dir, &entries, is_visible_entry, alphasort), err = errno;
	struct fault why;

	set->at = arena_array(&set->arena, count >= 0 ? (size_t)count : old->count, sizeof(*set->at));
	if (count < 0 && err != ENOENT) {
		(void)fault_errno(&why, FAULT_OPERATOR, err, "%s: cannot list the certificates", dir);
		fault_list_add(problems, &why);
		keep_all(set, old);
	}
	for (int i = 0; i < count; i++) {
		add_entry(set, dir, entries[i]->d_name, old, problems);
		free(entries[i]);
	}
	free(entries);
	for (size_t i = 0; i < set->count; i++)
		index_hosts(set, &set->at[i]);
}

const struct tls_certificate *tls_certificates_find(const struct tls_certificates *set, struct bytes host,
                                                    bool allows_wildcard)
{
	const size_t dot = bytes_find(host, '.');
	const struct tls_certificate *exact, *wildcard;
	uint8_t lower[NET_HOST_MAX];

	if (dot == 0 || host.n > sizeof(lower))
		return NULL;
	bytes_lower(lower, host);
	exact = map_get(&set->by_host, bytes_make(lower, host.n));
	if (!allows_wildcard || dot == host.n || (exact != NULL && tls_certificate_is_valid(exact)))
		return exact;
	lower[dot - 1] = '*';
	wildcard = map_get(&set->by_host, bytes_from(bytes_make(lower, host.n), dot - 1));
	return wildcard != NULL ? wildcard : exact;
}

void tls_certificates_fini(struct tls_certificates *set)
{
	for (size_t i = 0; i < set->count; i++)
		release_certificate(&set->at[i]);
	map_fini(&set->by_host);
	arena_fini(&set->arena);
}
