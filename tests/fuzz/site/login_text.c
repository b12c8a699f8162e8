/* login_text.c - converts between the lines of a script and the messages of a login process. */
#include "login_text.h"

#include <inttypes.h>

#include "arena.h"
#include "http_url.h"
#include "login_wire.h"

#define NUMBERS(X) X(kind) X(id) X(code) X(flags) X(count) X(connection) X(given) X(given_name)
#define TEXTS(X) \
	X(service) \
	X(peer) X(name) X(user) X(account) X(ticket) X(detail) X(data) X(tls[0]) X(tls[1]) X(tls[2]) X(tls[3])

#define READ_NUMBER(member) \
	if (bytes_equal_str(key, #member)) \
		(void)bytes_to_u64(value, UINT64_MAX, &m.member);
#define READ_TEXT(member) \
	if (bytes_equal_str(key, #member)) \
		m.member = value;
#define WRITE_NUMBER(member) \
	if (m.member != 0) \
		buffer_addf(to, #member "=%" PRIu64 " ", m.member);
#define WRITE_TEXT(member) \
	if (m.member.n > 0) \
		buffer_addf(to, #member "=%.*s ", BYTES_FMT(m.member));

void login_text_encode(struct bytes line, struct buffer *to)
{
	struct login_message m = { 0 };
	struct arena a = { 0 };

	while (line.n > 0) {
		struct buffer word = { 0 };
		struct bytes key, value;

		(void)http_percent_decode(bytes_cut(&line, ' '), false, &word);
		value = arena_adopt(&a, &word);
		if (bytes_find(value, '=') == value.n)
			buffer_add(to, value);
		key = bytes_cut(&value, '=');
		NUMBERS(READ_NUMBER)
		TEXTS(READ_TEXT)
	}
	login_message_write(&m, to);
	arena_fini(&a);
}

void login_text_decode(struct buffer *in, struct buffer *to)
{
	for (struct login_message m; login_message_read(buffer_bytes(in), &m);) {
		NUMBERS(WRITE_NUMBER)
		TEXTS(WRITE_TEXT)
		buffer_add_u8(to, '\n');
		buffer_drop_front(in, login_message_size(buffer_bytes(in)));
	}
}
