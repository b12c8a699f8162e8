/* fuzz_stream_ticket.c - the ticket of a JMAP stream. The input is refused as a ticket. It is then sealed with the
 * right key, to reach the parser of the content. */
#include "arena.h"
#include "base64.h"
#include "clock.h"
#include "fuzz.h"
#include "keyring.h"
#include "stream_ticket.h"
#include "url_token.h"

#define SECRET "secret"

static bool is_accepted_when_sealed(const struct config *config, struct bytes rest)
{
	static const uint8_t salt[SEAL_SALT_SIZE];
	struct buffer purpose = { 0 }, digits = { 0 }, content = { 0 }, sealed = { 0 }, ticket = { 0 };
	struct arena a = { 0 };
	struct seal_key key;
	struct permit *p;
	bool is_accepted;

	buffer_addf(&purpose, "stream ticket %d ", STREAM_TICKET_IN_EVENT);
	buffer_add(&purpose, bytes_make(salt, sizeof(salt)));
	url_token_write(BYTES_LIT(SECRET), arena_adopt(&a, &purpose), &digits);
	FUZZ_CHECK(bytes_read_hex(arena_adopt(&a, &digits), key.secret, sizeof(key.secret)));
	buffer_add_varint(&content, (uint64_t)clock_wall_us());
	buffer_add(&content, rest);
	buffer_add(&sealed, bytes_make(salt, sizeof(salt)));
	seal_block(&key, 0, arena_adopt(&a, &content), &sealed);
	base64url_encode(&ticket, arena_adopt(&a, &sealed));
	FUZZ_CHECK(stream_ticket_read(config, STREAM_TICKET_REQUESTED, buffer_bytes(&ticket)) == NULL);
	p = stream_ticket_read(config, STREAM_TICKET_IN_EVENT, arena_adopt(&a, &ticket));
	is_accepted = p != NULL;
	free(p);
	arena_fini(&a);
	return is_accepted;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct config *config;

	if (config == NULL) {
		config = config_parse(BYTES_LIT("proxy_password: " SECRET "\n"), "fuzz", NULL);
		/* This fails if the real key is derived in another way. */
		FUZZ_CHECK(
			is_accepted_when_sealed(config, BYTES_LIT("\0password\0\0ann\0--------ann\0\0\0\0\0\0\0\0")));
	}
	FUZZ_CHECK(stream_ticket_read(config, STREAM_TICKET_IN_EVENT, bytes_make(data, size)) == NULL);
	(void)is_accepted_when_sealed(config, bytes_make(data, size));
	return 0;
}
