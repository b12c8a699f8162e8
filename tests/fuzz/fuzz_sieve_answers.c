/* fuzz_sieve_answers.c - the responses of a ManageSieve server to a client that logs in, reads all scripts and changes
 * one. The first byte chooses the size of the reads, and the second one the mechanism. The target replaces the socket's
 * calls, so there is no connection and no TLS.
 *
 * The results do not depend on how the responses are split, a script's name cannot add a command, and the fault of a
 * login never repeats the password. */
#include <errno.h>
#include <openssl/bio.h>
#include <sys/socket.h>

#include "fuzz.h"
#include "managesieve_wire.h"
#include "sieve_remote.h"

#define SASL_RESPONSE "AGFubgBzZWNyZXQ="

static struct bytes unread;
static size_t chunk;

int __wrap_connect(int fd, const struct sockaddr *address, socklen_t size);
int __wrap_BIO_read(BIO *bio, void *to, int size);
int __wrap_BIO_write(BIO *bio, const void *data, int size);

int __wrap_connect(int fd, const struct sockaddr *address, socklen_t size)
{
	(void)fd, (void)address, (void)size;
	return 0;
}

int __wrap_BIO_read(BIO *bio, void *to, int size)
{
	(void)bio;
	errno = 0;
	return (int)fuzz_receive(&unread, chunk, to, (size_t)size);
}

/* The client writes each command in one piece. */
int __wrap_BIO_write(BIO *bio, const void *data, int size)
{
	uint64_t length;

	(void)bio;
	FUZZ_CHECK(managesieve_frame(bytes_make(data, (size_t)size), &length) == MANAGESIEVE_COMPLETE);
	FUZZ_CHECK(length == (uint64_t)size);
	return size;
}

static void record_outcome(struct buffer *results, bool ok, const struct fault *why)
{
	FUZZ_CHECK(ok || why->kind == FAULT_CLIENT || why->kind == FAULT_TRANSIENT || why->kind == FAULT_LIMIT);
	buffer_addf(results, "%d %s\n", ok ? -1 : (int)why->kind, ok ? "" : why->what);
}

static void read_scripts(struct sieve_remote *r, struct buffer *results)
{
	struct bytes active, text;
	struct fault why;
	bool ok = sieve_remote_active(r, &active, &why);

	record_outcome(results, ok, &why);
	if (!ok)
		return;
	FUZZ_CHECK(active.n == 0 || map_get(sieve_remote_names(r), active) != NULL);
	buffer_add(results, active);
	MAP_EACH (entry, sieve_remote_names(r)) {
		ok = sieve_remote_get(r, entry.key, &text, &why);
		record_outcome(results, ok, &why);
		if (!ok)
			continue;
		FUZZ_CHECK(text.p != NULL);
		buffer_add(results, entry.key);
		buffer_add(results, text);
	}
}

static void use_connection(struct sieve_remote *r, const char *mechanism, struct buffer *results)
{
	struct fault why;

	buffer_addf(results, "%d\n", sieve_remote_is_roost(r));
	if (!sieve_remote_log_in(r, mechanism, BYTES_LIT(SASL_RESPONSE), &why)) {
		FUZZ_CHECK(strstr(why.what, SASL_RESPONSE) == NULL);
		return;
	}
	read_scripts(r, results);
	record_outcome(results, sieve_remote_put(r, BYTES_LIT("new"), BYTES_LIT("keep;\r\n"), &why), &why);
	record_outcome(results, sieve_remote_activate(r, BYTES_LIT("new"), &why), &why);
	record_outcome(results, sieve_remote_delete(r, BYTES_LIT("old"), &why), &why);
}

static struct bytes run_client(struct bytes in, size_t read_size, struct arena *a)
{
	static const struct sieve_server server = { .address = "127.0.0.1:1", .is_plain = true };
	const char *mechanism = fuzz_take_byte(&in) % 2 == 0 ? "PLAIN" : "XOAUTH2";
	struct buffer results = { 0 };
	struct sieve_remote *r;
	struct fault why;

	unread = in;
	chunk = read_size;
	r = sieve_remote_connect(&server, a, &why);
	record_outcome(&results, r != NULL, &why);
	if (r != NULL)
		use_connection(r, mechanism, &results);
	return arena_adopt(a, &results);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_make(data, size);
	const size_t read_size = fuzz_chunk(fuzz_take_byte(&in));
	struct arena a = { 0 };
	const struct bytes expected = run_client(in, SIZE_MAX, &a);

	FUZZ_CHECK(bytes_equal(run_client(in, read_size, &a), expected));
	arena_fini(&a);
	return 0;
}
