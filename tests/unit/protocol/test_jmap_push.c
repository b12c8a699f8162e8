/* test_jmap_push.c - WebSocket frames, what a client knows of states, Web Push's encryption, and public addresses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>

#include "base64.h"
#include "ip_address.h"
#include "jmap_json.h"
#include "push_state.h"
#include "web_push.h"
#include "websocket.h"

#define NO_MASK "\0\0\0\0"

static void assert_buffer(struct buffer *b, const char *expected)
{
	buffer_add_u8(b, 0);
	assert_string_equal((const char *)b->p, expected);
	buffer_fini(b);
}

/* Append the events of IN, which is read in pieces of STEP bytes. */
static void describe_frames(struct bytes in, size_t step, struct buffer *to)
{
	struct websocket_reader r = { .max_message = 8 };
	enum websocket_event event = WEBSOCKET_MORE;

	while (in.n > 0 && event != WEBSOCKET_FAILED && event != WEBSOCKET_GOT_CLOSE) {
		struct bytes piece = bytes_sub(in, 0, step);
		const size_t n = piece.n;

		event = websocket_read(&r, &piece);
		in = bytes_from(in, n - piece.n);
		if (event == WEBSOCKET_GOT_MESSAGE) {
			buffer_addf(to, "text(%.*s)", BYTES_FMT(buffer_bytes(&r.message)));
			buffer_clear(&r.message);
		} else if (event == WEBSOCKET_GOT_PING || event == WEBSOCKET_GOT_PONG) {
			buffer_addf(to, "%s(%.*s)", event == WEBSOCKET_GOT_PING ? "ping" : "pong",
			            BYTES_FMT(buffer_bytes(&r.control)));
		} else if (event != WEBSOCKET_MORE) {
			buffer_addf(to, "%s(%u)", event == WEBSOCKET_FAILED ? "fail" : "close", r.status);
		}
	}
	websocket_reader_fini(&r);
}

static void frames_are_read_however_they_are_split(void **state)
{
	const struct {
		struct bytes in;
		const char *events;
	} rows[] = {
		{ BYTES_LIT("\x81\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58"), "text(Hello)" },
		{ BYTES_LIT("\x81\x80" NO_MASK "\x8a\x81" NO_MASK "x"), "text()pong(x)" },
		{ BYTES_LIT("\x01\x81" NO_MASK "\xc3\x89\x81" NO_MASK "p\x80\x81" NO_MASK "\xa9"),
		  "ping(p)text(\xc3\xa9)" },
		{ BYTES_LIT("\x81\x88" NO_MASK "12345678"), "text(12345678)" },
		{ BYTES_LIT("\x81\x83" NO_MASK "ab"), "" },
		{ BYTES_LIT("\x88\x80" NO_MASK), "close(1000)" },
		{ BYTES_LIT("\x88\x84" NO_MASK "\x0f\xa0ok"), "close(4000)" },
		{ BYTES_LIT("\x81\x01x"), "fail(1002)" },
		{ BYTES_LIT("\xc1\x80" NO_MASK), "fail(1002)" },
		{ BYTES_LIT("\x83\x80" NO_MASK), "fail(1002)" },
		{ BYTES_LIT("\x8b\x80" NO_MASK), "fail(1002)" },
		{ BYTES_LIT("\x09\x80" NO_MASK), "fail(1002)" },
		{ BYTES_LIT("\x89\xfe\x00\x7e" NO_MASK), "fail(1002)" },
		{ BYTES_LIT("\x80\x80" NO_MASK), "fail(1002)" },
		{ BYTES_LIT("\x01\x80" NO_MASK "\x81\x80" NO_MASK), "fail(1002)" },
		{ BYTES_LIT("\x81\xfe\x00\x01" NO_MASK), "fail(1002)" },
		{ BYTES_LIT("\x81\xff\x80\0\0\0\0\0\0\0" NO_MASK), "fail(1002)" },
		{ BYTES_LIT("\x88\x81" NO_MASK "x"), "fail(1002)" },
		{ BYTES_LIT("\x88\x82" NO_MASK "\x03\xed"), "fail(1002)" },
		{ BYTES_LIT("\x82\x80" NO_MASK), "fail(1003)" },
		{ BYTES_LIT("\x81\x81" NO_MASK "\xc3"), "fail(1007)" },
		{ BYTES_LIT("\x81\x83" NO_MASK "\xed\xa0\x80"), "fail(1007)" },
		{ BYTES_LIT("\x88\x83" NO_MASK "\x03\xe8\xff"), "fail(1007)" },
		{ BYTES_LIT("\x81\x89" NO_MASK), "fail(1009)" },
		{ BYTES_LIT("\x01\x85" NO_MASK "12345\x80\x84" NO_MASK), "fail(1009)" },
		{ BYTES_LIT("\x81\xff\x7f\xff\xff\xff\xff\xff\xff\xff" NO_MASK), "fail(1009)" },
	};
	static const size_t steps[] = { 1, 3, SIZE_MAX };

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		for (size_t k = 0; k < sizeof(steps) / sizeof(steps[0]); k++) {
			struct buffer events = { 0 };

			describe_frames(rows[i].in, steps[k], &events);
			assert_buffer(&events, rows[i].events);
		}
	}
}

static void lengths_are_written_in_their_shortest_form(void **state)
{
	struct buffer b = { 0 };

	websocket_write_head(&b, WEBSOCKET_TEXT, 125);
	websocket_write_head(&b, WEBSOCKET_TEXT, 126);
	websocket_write_head(&b, WEBSOCKET_TEXT, 65535);
	websocket_write_head(&b, WEBSOCKET_TEXT, 65536);
	websocket_write_close(&b, WEBSOCKET_GOING_AWAY, "x");
	assert_true(bytes_equal(buffer_bytes(&b), BYTES_LIT("\x81\x7d\x81\x7e\0\x7e\x81\x7e\xff\xff"
	                                                    "\x81\x7f\0\0\0\0\0\x01\0\0\x88\x03\x03\xe9x")));
	buffer_clear(&b);
	assert_false(websocket_accept(BYTES_LIT("c2hvcnQ="), &b));
	assert_true(websocket_accept(BYTES_LIT("dGhlIHNhbXBsZSBub25jZQ=="), &b));
	assert_buffer(&b, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
}

/* Advance KNOWN to STATES, which is given. EXPECTED is the member `changed`, or "" if nothing is reported. */
static void assert_change(struct buffer *known, json_t *states, const char *types, const char *expected)
{
	json_t *change = push_state_advance(known, states, types);
	struct buffer text = { 0 };

	if (change != NULL)
		jmap_json_write(&text, json_object_get(change, "changed"));
	assert_buffer(&text, expected);
	json_decref(change);
	json_decref(states);
}

static void pass_as_text(struct buffer *known, size_t max_size)
{
	struct buffer text = { 0 };

	push_state_write(buffer_bytes(known), &text);
	assert_in_range(text.n, 1, max_size);
	push_state_read(buffer_bytes(&text), known);
	buffer_fini(&text);
}

static json_t *two_types(const char *account, const char *email, const char *thread)
{
	return json_pack("{s:{s:s,s:s}}", account, "Email", email, "Thread", thread);
}

static void only_unknown_states_are_reported(void **state)
{
	struct buffer known = { 0 };

	assert_change(&known, two_types("a", "1", "1"), NULL, "{\"a\":{\"Email\":\"1\",\"Thread\":\"1\"}}");
	assert_change(&known, two_types("a", "1", "1"), NULL, "");
	assert_change(&known, json_pack("{s:n}", "a"), NULL, "");
	pass_as_text(&known, 30);
	assert_change(&known, two_types("a", "2", "1"), NULL, "{\"a\":{\"Email\":\"2\"}}");
	assert_change(&known, two_types("a", "3", "1"), "Thread ", "");
	assert_change(&known, two_types("b", "3", "1"), "Thread ", "{\"b\":{\"Thread\":\"1\"}}");
	push_state_read(BYTES_LIT("pAAAA"), &known);
	assert_int_equal(known.n, 0);
	buffer_fini(&known);
}

static void the_text_of_many_accounts_is_short(void **state)
{
	json_t *states = json_object();
	struct buffer known = { 0 };

	for (char name[] = "A"; name[0] < 'A' + 62; name[0]++)
		(void)json_object_set_new(states, name, json_pack("{s:s,s:s,s:s}", "X", "1", "Y", "1", "Z", "1"));
	json_decref(push_state_advance(&known, states, NULL));
	pass_as_text(&known, 1 + 62 * 12);
	(void)json_object_set_new(json_object_get(states, "B"), "Y", json_string("2"));
	assert_change(&known, states, NULL, "{\"B\":{\"X\":\"1\",\"Y\":\"2\",\"Z\":\"1\"}}");
	buffer_fini(&known);
}

#define RECEIVER_KEY "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"

/* RFC 8291, appendix A. */
static void the_example_message_is_reproduced(void **state)
{
	json_t *keys =
		json_pack("{s:s,s:s,s:s,s:s}", "p256dh", RECEIVER_KEY "=", "auth", "BTBZMqHH6r4Tts7J_aSIgg", "public",
	                  "BP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A8",
	                  "private", "yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw");
	struct buffer salt = { 0 }, message = { 0 }, text = { 0 };
	struct web_push_receiver receiver;
	struct web_push_pair sender;

	assert_true(web_push_read_receiver(keys, &receiver) && web_push_read_pair(keys, &sender));
	assert_true(base64url_decode(&salt, BYTES_LIT("DGv6ra1nlYgDCS1FRnbzlw")));
	assert_true(web_push_encrypt_with(&receiver, &sender, salt.p,
	                                  BYTES_LIT("When I grow up, I want to be a watermelon"), &message));
	base64url_encode(&text, buffer_bytes(&message));
	assert_buffer(&text,
	              "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS"
	              "6TlzAC8wEqKK6PBru3jl7A_yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qu"
	              "lcy4a-fN");

	receiver.public_key[10] ^= 1;
	base64url_encode(&text, bytes_make(receiver.public_key, sizeof(receiver.public_key)));
	(void)json_object_set_new(keys, "p256dh", jmap_string(buffer_bytes(&text)));
	assert_false(web_push_read_receiver(keys, &receiver));
	buffer_fini(&text);
	buffer_fini(&message);
	buffer_fini(&salt);
	json_decref(keys);
}

static void assert_public(const char *const *texts, bool is_public)
{
	for (struct ip_address a; *texts != NULL; texts++) {
		assert_true(ip_address_parse(bytes_of(*texts), &a));
		if (ip_address_is_public(&a) != is_public)
			fail_msg("%s", *texts);
	}
}

static void only_addresses_of_the_internet_are_public(void **state)
{
	static const char *const inside[] = { "0.0.0.0",
		                              "10.1.2.3",
		                              "100.64.0.1",
		                              "100.127.255.255",
		                              "127.9.9.9",
		                              "169.254.1.1",
		                              "172.16.0.1",
		                              "172.31.255.255",
		                              "192.0.0.8",
		                              "192.0.2.1",
		                              "192.168.1.1",
		                              "198.19.0.1",
		                              "198.51.100.1",
		                              "203.0.113.1",
		                              "224.0.0.1",
		                              "240.0.0.1",
		                              "255.255.255.255",
		                              "::",
		                              "::1",
		                              "::10.0.0.1",
		                              "::ffff:10.0.0.1",
		                              "::ffff:0:10.0.0.1",
		                              "64:ff9b::10.0.0.1",
		                              "64:ff9b:1::1",
		                              "100::1",
		                              "2001::1",
		                              "2001:db8::1",
		                              "2002:a00:1::1",
		                              "3fff::1",
		                              "fc00::1",
		                              "fd12::1",
		                              "fe80::1",
		                              "fec0::1",
		                              "ff02::1",
		                              NULL };
	static const char *const outside[] = {
		"9.255.255.255",   "11.0.0.0",          "100.128.0.0", "172.32.0.0", "223.255.255.255",
		"::ffff:11.0.0.0", "64:ff9b::11.0.0.0", "2001:200::1", "2a00::1",    NULL
	};

	assert_public(inside, false);
	assert_public(outside, true);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(frames_are_read_however_they_are_split),
		cmocka_unit_test(lengths_are_written_in_their_shortest_form),
		cmocka_unit_test(only_unknown_states_are_reported),
		cmocka_unit_test(the_text_of_many_accounts_is_short),
		cmocka_unit_test(the_example_message_is_reproduced),
		cmocka_unit_test(only_addresses_of_the_internet_are_public),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
