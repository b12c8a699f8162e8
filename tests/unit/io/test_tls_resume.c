/* test_tls_resume.c - a client resumes a session only with the server whose certificate it has verified. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>

#include <cmocka.h>
#include <openssl/pem.h>

#include "tls_private.h"

#define HOST "backend.test"
#define ADDRESS "192.0.2.1:1143"

enum handshake { REFUSED, FULL, RESUMED };

static char own[32], other[32]; /* each file has a key and its certificate for HOST */
static struct tls_context *server, *client;

static int64_t clock_offset_s;
static long last_group;
static uint32_t last_cipher;

int64_t __wrap_clock_wall_s(void);
int64_t __wrap_clock_wall_s(void)
{
	return time(NULL) + clock_offset_s;
}

static void make_certificate(char path[32])
{
	EVP_PKEY *key = EVP_EC_gen("P-256");
	X509 *cert = X509_new();
	X509_NAME *name = X509_get_subject_name(cert);
	const int fd = memfd_create("certificate", 0);
	BIO *file = BIO_new_fd(fd, BIO_NOCLOSE);

	assert_true(X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const unsigned char *)HOST, -1, -1, 0) &&
	            X509_set_issuer_name(cert, name) && X509_gmtime_adj(X509_getm_notBefore(cert), -60) &&
	            X509_gmtime_adj(X509_getm_notAfter(cert), 100 * TLS_DAY_S) && X509_set_pubkey(cert, key) &&
	            X509_sign(cert, key, EVP_sha256()) && PEM_write_bio_X509(file, cert) &&
	            PEM_write_bio_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL));
	(void)snprintf(path, 32, "/proc/self/fd/%d", fd);
	BIO_free(file);
	X509_free(cert);
	EVP_PKEY_free(key);
}

static enum handshake connect_to(const char *host, const char *address)
{
	SSL *near = tls_session_new(client, host, NULL), *far = tls_session_new(server, NULL, NULL);
	enum handshake result;
	BIO *ends[2];
	char byte;

	tls_resume(near, host, address);
	assert_true(BIO_new_bio_pair(&ends[0], 0, &ends[1], 0));
	SSL_set_bio(near, ends[0], ends[0]);
	SSL_set_bio(far, ends[1], ends[1]);
	for (int flight = 0; flight < 5; flight++) {
		(void)SSL_read(near, &byte, 1);
		(void)SSL_read(far, &byte, 1);
	}
	result = !SSL_is_init_finished(near) ? REFUSED : SSL_session_reused(near) ? RESUMED : FULL;
	if (result != REFUSED) {
		last_group = SSL_get_negotiated_group(near);
		last_cipher = SSL_CIPHER_get_id(SSL_get_current_cipher(near));
	}
	SSL_free(near);
	SSL_free(far);
	return result;
}

static int begin(void **state)
{
	make_certificate(own);
	make_certificate(other);
	server = tls_server_new(own, own, NULL, NULL);
	client = tls_client_new(own, NULL);
	assert_int_equal(connect_to(HOST, ADDRESS), FULL);
	return 0;
}

static int end(void **state)
{
	tls_free(&server);
	tls_free(&client);
	return 0;
}

static void a_ticket_serves_many_connections_to_one_server(void **state)
{
	for (int i = 0; i < 3; i++)
		assert_int_equal(connect_to(HOST, ADDRESS), RESUMED);
	assert_int_equal(connect_to("other.test", ADDRESS), REFUSED);
	assert_int_equal(connect_to(HOST, "192.0.2.2:1143"), FULL);
	assert_int_equal(connect_to(HOST, ADDRESS), RESUMED);
}

static void a_removed_authority_takes_its_tickets_along(void **state)
{
	assert_true(tls_reload(client, NULL, NULL, other, NULL));
	assert_int_equal(connect_to(HOST, ADDRESS), REFUSED);
}

static void a_new_certificate_is_verified(void **state)
{
	assert_true(tls_reload(server, other, other, NULL, NULL));
	assert_int_equal(connect_to(HOST, ADDRESS), REFUSED);
	assert_true(tls_reload(server, own, own, NULL, NULL));
	assert_int_equal(connect_to(HOST, ADDRESS), FULL);
	assert_int_equal(connect_to(HOST, ADDRESS), RESUMED);
}

static void resuming_does_not_prolong_a_ticket(void **state)
{
	clock_offset_s += 300;
	assert_int_equal(connect_to(HOST, ADDRESS), RESUMED);
	clock_offset_s += 300;
	assert_int_equal(connect_to(HOST, ADDRESS), FULL);
	clock_offset_s -= 600;
	assert_int_equal(connect_to(HOST, ADDRESS), FULL);
}

/* With OpenSSL 3.5 the group is the hybrid with ML-KEM, which has no NID. */
static void a_client_chooses_cheap_algorithms(void **state)
{
	assert_true(last_group == NID_X25519 || (last_group & TLSEXT_nid_unknown) != 0);
	assert_int_equal(last_cipher, TLS1_3_CK_AES_128_GCM_SHA256);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_ticket_serves_many_connections_to_one_server, begin, end),
		cmocka_unit_test_setup_teardown(a_removed_authority_takes_its_tickets_along, begin, end),
		cmocka_unit_test_setup_teardown(a_new_certificate_is_verified, begin, end),
		cmocka_unit_test_setup_teardown(resuming_does_not_prolong_a_ticket, begin, end),
		cmocka_unit_test_setup_teardown(a_client_chooses_cheap_algorithms, begin, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
