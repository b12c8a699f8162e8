/* setup_certificates.c - an authority, and a certificate for each host. A renewal keeps the key: then one file changes,
 * and no daemon ever meets a certificate beside another's key. OpenSSL's objects end with the arena. */
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "file.h"
#include "rotation.h"
#include "setup_backends.h"
#include "setup_mx.h"
#include "site_roles.h"

#define AUTHORITY_DAYS 7300
#define BACKDATED_DAYS 1 /* for hosts whose clock is behind, or in the wrong zone */
#define RENEW_WITHIN_DAYS 30

struct signer {
	X509 *cert;
	EVP_PKEY *key;    /* NULL until something is signed: the file may be kept elsewhere */
	const char *stem; /* of the paths of both */
};

static void release_x509(void *cert)
{
	X509_free(cert);
}

static void release_pkey(void *key)
{
	EVP_PKEY_free(key);
}

static void release_bio(void *bio)
{
	(void)BIO_free(bio);
}

static void *until_setup_ends(struct setup *s, arena_cleanup_fn *release, void *object)
{
	arena_on_free(&s->arena, release, object);
	return object;
}

static bool openssl_failed(const char *path, const char *what, struct fault *why)
{
	const char *reason = ERR_reason_error_string(ERR_peek_last_error());

	return fault_set(why, FAULT_OPERATOR, "%s: %s: %s", path, what, reason != NULL ? reason : "no reason given");
}

static BIO *open_pem(struct setup *s, const char *path, struct fault *why)
{
	struct bytes text;

	if (!setup_read(s, path, &text, why))
		return NULL;
	return until_setup_ends(s, release_bio, BIO_new_mem_buf(arena_str(&s->arena, text), -1));
}

static bool load_certificate(struct setup *s, const char *path, X509 **cert_r, struct fault *why)
{
	BIO *in = open_pem(s, path, why);

	if (in == NULL)
		return false;
	*cert_r = until_setup_ends(s, release_x509, PEM_read_bio_X509(in, NULL, NULL, NULL));
	return *cert_r != NULL || openssl_failed(path, "is not a certificate in PEM", why);
}

static struct bytes written_pem(BIO *out)
{
	char *text;
	long n = BIO_get_mem_data(out, &text);

	return bytes_make(text, (size_t)n);
}

static bool generate_key(struct setup *s, EVP_PKEY **key_r, struct bytes *pem_r, struct fault *why)
{
	BIO *out = until_setup_ends(s, release_bio, BIO_new(BIO_s_secmem()));

	*key_r = until_setup_ends(s, release_pkey, EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256"));
	if (*key_r == NULL || PEM_write_bio_PrivateKey(out, *key_r, NULL, NULL, 0, NULL, NULL) != 1)
		return openssl_failed(s->dir, "cannot create a key", why);
	*pem_r = written_pem(out);
	return true;
}

bool setup_make_key(struct setup *s, struct bytes *key_r, struct fault *why)
{
	return generate_key(s, &(EVP_PKEY *){ NULL }, key_r, why);
}

/* The key at PATH, which is made if it is missing. */
static bool provide_key(struct setup *s, const char *path, EVP_PKEY **key_r, struct fault *why)
{
	struct bytes pem = BYTES_NONE;
	BIO *bio;

	if (!setup_exists(path))
		return generate_key(s, key_r, &pem, why) && file_replace(path, pem, 0600, why);
	if ((bio = open_pem(s, path, why)) == NULL)
		return false;
	*key_r = until_setup_ends(s, release_pkey, PEM_read_bio_PrivateKey(bio, NULL, NULL, NULL));
	return *key_r != NULL || openssl_failed(path, "is not a private key in PEM", why);
}

static bool add_x509_extension(X509 *cert, X509 *issuer, int nid, const char *value)
{
	X509V3_CTX context = { 0 };
	X509_EXTENSION *extension;
	bool ok;

	X509V3_set_ctx(&context, issuer, cert, NULL, NULL, 0);
	extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
	ok = extension != NULL && X509_add_ext(cert, extension, -1) == 1;
	X509_EXTENSION_free(extension);
	return ok;
}

/* What all certificates have. NULL: see OpenSSL's errors. */
static X509 *draft_certificate(struct setup *s, const char *name, EVP_PKEY *key, int days)
{
	X509 *cert = until_setup_ends(s, release_x509, X509_new());
	BIGNUM *serial = BN_new();
	bool ok = cert != NULL && serial != NULL && X509_set_version(cert, X509_VERSION_3) == 1 &&
	          BN_rand(serial, 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
	          BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(cert)) != NULL &&
	          X509_time_adj_ex(X509_getm_notBefore(cert), -BACKDATED_DAYS, 0, NULL) != NULL &&
	          X509_time_adj_ex(X509_getm_notAfter(cert), days, 0, NULL) != NULL &&
	          X509_NAME_add_entry_by_NID(X509_get_subject_name(cert), NID_commonName, MBSTRING_ASC,
	                                     (const uint8_t *)name, (int)strnlen(name, ub_common_name), -1, 0) == 1 &&
	          X509_set_pubkey(cert, key) == 1 && add_x509_extension(cert, cert, NID_subject_key_identifier, "hash");

	BN_free(serial);
	return ok ? cert : NULL;
}

static bool sign_certificate(struct setup *s, X509 *cert, const struct signer *by, struct bytes *pem_r,
                             struct fault *why)
{
	BIO *out = until_setup_ends(s, release_bio, BIO_new(BIO_s_mem()));

	if (X509_set_issuer_name(cert, X509_get_subject_name(by->cert)) != 1 ||
	    X509_sign(cert, by->key, EVP_sha256()) <= 0 || PEM_write_bio_X509(out, cert) != 1)
		return openssl_failed(s->dir, "cannot sign a certificate", why);
	*pem_r = written_pem(out);
	return true;
}

static bool sign_and_save(struct setup *s, X509 *cert, const struct signer *by, const char *path, struct fault *why)
{
	struct bytes pem = BYTES_NONE;

	return sign_certificate(s, cert, by, &pem, why) && file_replace(path, pem, 0600, why);
}

/* Give CA, which has its key, a certificate that is not signed yet. */
static bool draft_authority(struct setup *s, struct signer *ca, const char *name, struct fault *why)
{
	ca->cert = draft_certificate(s, name, ca->key, AUTHORITY_DAYS);
	if (ca->cert == NULL ||
	    !add_x509_extension(ca->cert, ca->cert, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") ||
	    !add_x509_extension(ca->cert, ca->cert, NID_key_usage, "critical,keyCertSign,cRLSign"))
		return openssl_failed(s->dir, "cannot create the CA", why);
	return true;
}

bool setup_make_authority(struct setup *s, const char *suffix, struct bytes *certificate_r, struct bytes *key_r,
                          struct fault *why)
{
	struct signer ca = { 0 };

	if (!generate_key(s, &ca.key, key_r, why))
		return false;
	if (!draft_authority(s, &ca, arena_printf(&s->arena, "Roost authority %s", suffix), why))
		return false;
	return sign_certificate(s, ca.cert, &ca, certificate_r, why);
}

static bool provide_authority(struct setup *s, struct signer *ca, struct fault *why)
{
	const bool has_next = setup_exists(arena_printf(&s->arena, "%s/" NEXT_AUTHORITY_STEM ".pem", s->dir));
	const char *path;

	ca->stem = arena_printf(&s->arena, "%s/%s", s->dir, has_next ? NEXT_AUTHORITY_STEM : "ca");
	path = arena_printf(&s->arena, "%s.pem", ca->stem);
	if (setup_exists(path))
		return load_certificate(s, path, &ca->cert, why);
	if (s->old_hosts > 0)
		return fault_set(why, FAULT_OPERATOR, "%s is missing; put it back: every host has a copy", path);
	if (!provide_key(s, arena_printf(&s->arena, "%s.key", ca->stem), &ca->key, why))
		return false;
	if (!draft_authority(s, ca, arena_printf(&s->arena, "Roost authority of %s", s->mupdates.at[0]), why))
		return false;
	return sign_and_save(s, ca->cert, ca, path, why);
}

static bool is_valid_for_days(const X509 *cert, int days)
{
	time_t then = time(NULL) + (time_t)days * 86400;

	return X509_cmp_current_time(X509_get0_notBefore(cert)) < 0 &&
	       X509_cmp_time(X509_get0_notAfter(cert), &then) > 0;
}

static bool prepare_signer(struct setup *s, struct signer *ca, struct fault *why)
{
	const char *path = arena_printf(&s->arena, "%s.key", ca->stem);

	if (ca->key != NULL)
		return true;
	if (!is_valid_for_days(ca->cert, 0))
		return fault_set(why, FAULT_OPERATOR,
		                 "%s/ca.pem is not valid today; set this host's clock, or replace the CA", s->dir);
	if (!setup_exists(path))
		return fault_set(why, FAULT_OPERATOR, "%s is missing; put it back to issue certificates", path);
	return provide_key(s, path, &ca->key, why) &&
	       (X509_check_private_key(ca->cert, ca->key) == 1 ||
	        fault_set(why, FAULT_OPERATOR,
	                  "%s is not the key of the first certificate in ca.pem; put the right one there", path));
}

static const char *alternative_name(struct setup *s, const char *host)
{
	return arena_printf(&s->arena, "%s:%s", setup_is_address(host) ? "IP" : "DNS", host);
}

/* ROLE_STEM is empty for the certificate of the host itself. */
static X509 *draft_for_host(struct setup *s, const char *host, const char *role_stem, EVP_PKEY *key, X509 *issuer)
{
	X509 *cert = draft_certificate(s, host, key, (int)s->days);
	const char *names = alternative_name(s, host);
	/* etcd admits every client certificate of the CA, so only its own hosts get one, and no other role. */
	const char *usage = setup_runs_etcd(s, host) && role_stem[0] == '\0' ? "serverAuth,clientAuth" : "serverAuth";
	const bool is_public = setup_list_has(&s->frontends, host) && strcmp(role_stem, BACKENDS_STEM) != 0;
	bool ok;

	if (is_public && strcmp(setup_outside_name(s, host), host) != 0)
		names = arena_printf(&s->arena, "%s,DNS:%s", names, setup_outside_name(s, host));
	for (size_t i = 0; is_public && i < s->public_names.count; i++)
		names = arena_printf(&s->arena, "%s,%s", names, alternative_name(s, s->public_names.at[i]));
	ok = cert != NULL && add_x509_extension(cert, issuer, NID_subject_alt_name, names) &&
	     add_x509_extension(cert, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
	     add_x509_extension(cert, issuer, NID_key_usage, "critical,digitalSignature") &&
	     add_x509_extension(cert, issuer, NID_ext_key_usage, usage) &&
	     add_x509_extension(cert, issuer, NID_authority_key_identifier, "keyid,issuer");
	return ok ? cert : NULL;
}

static const ASN1_OCTET_STRING *x509_extension(const X509 *cert, int nid)
{
	return X509_EXTENSION_get_data(X509_get_ext(cert, X509_get_ext_by_NID(cert, nid, -1)));
}

static bool has_extension_of(const X509 *old, const X509 *draft, int nid)
{
	return x509_extension(old, nid) != NULL &&
	       ASN1_OCTET_STRING_cmp(x509_extension(old, nid), x509_extension(draft, nid)) == 0;
}

static bool is_as_good_as(X509 *old, const X509 *draft, const X509 *issuer)
{
	return is_valid_for_days(old, RENEW_WITHIN_DAYS) && X509_verify(old, X509_get0_pubkey(issuer)) == 1 &&
	       EVP_PKEY_eq(X509_get0_pubkey(old), X509_get0_pubkey(draft)) == 1 &&
	       has_extension_of(old, draft, NID_subject_alt_name) && has_extension_of(old, draft, NID_ext_key_usage);
}

static bool provide_certificate(struct setup *s, const char *host, const char *role_stem, struct signer *ca,
                                struct fault *why)
{
	const char *stem = arena_printf(&s->arena, "%s/private/%s%s", s->dir, host, role_stem);
	const char *path = arena_printf(&s->arena, "%s.pem", stem);
	EVP_PKEY *key = NULL;
	X509 *old = NULL, *draft;

	if (!provide_key(s, arena_printf(&s->arena, "%s.key", stem), &key, why))
		return false;
	draft = draft_for_host(s, host, role_stem, key, ca->cert);
	if (draft == NULL)
		return openssl_failed(path, "cannot create the certificate", why);
	if (!s->renews && load_certificate(s, path, &old, NULL) && is_as_good_as(old, draft, ca->cert))
		return true;
	return prepare_signer(s, ca, why) && sign_and_save(s, draft, ca, path, why);
}

bool setup_make_certificates(struct setup *s, struct fault *why)
{
	struct signer ca = { 0 };
	bool ok = provide_authority(s, &ca, why);

	for (size_t i = 0; ok && i < s->hosts.count; i++)
		ok = provide_certificate(s, s->hosts.at[i], "", &ca, why);
	for (size_t i = 0; ok && s->roles == SETUP_ROLES_SEPARATE && i < s->frontends.count; i++)
		ok = provide_certificate(s, s->frontends.at[i], ROLES_FRONTEND_STEM, &ca, why);
	for (size_t i = 0; ok && setup_backends_have_own_files(s) && i < s->hosts.count; i++)
		ok = !setup_has_member(s, s->hosts.at[i]) ||
		     provide_certificate(s, s->hosts.at[i], BACKENDS_STEM, &ca, why);
	if (ok && !is_valid_for_days(ca.cert, (int)s->days))
		(void)printf(
			"warning: %s/ca.pem expires within %d days, and all certificates with it; replace the CA\n",
			s->dir, (int)s->days);
	return ok;
}
