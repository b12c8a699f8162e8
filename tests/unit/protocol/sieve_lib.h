/* sieve_lib.h - a small world for scripts, and what holds for every result. For unit tests and fuzz targets. */
#ifndef ROOST_TESTS_SIEVE_LIB_H
#define ROOST_TESTS_SIEVE_LIB_H

#include <assert.h>
#include <string.h>

#include "mime.h"
#include "sieve.h"
#include "words.h"

#define MAIL \
	"Return-Path: <ann@a.test>\r\n" \
	"Received: by two; Mon, 2 Mar 2026 01:00:09 +0000\r\n" \
	"Received: by one;\r\n Sun, 1 Mar 2026 23:59:00 +0000\r\n" \
	"From: \"Lee, Ann\" <Ann@A.test>\r\n" \
	"To: team: bob+work@b.test, cy@c.test;\r\n" \
	"Cc: nobody\r\n" \
	"Subject: [birds] [fwd] =?iso-8859-1?q?M=F6we?=\r\n seen\r\n" \
	"Date: Sun, 1 Mar 2026 18:30:05 -0500\r\n" \
	"Message-ID: <1@a.test>\r\n" \
	"References: <0@a.test>\r\n" \
	"X-Priority: 03 (normal)\r\n" \
	"X-Empty:\r\n" \
	"Content-Type: multipart/mixed; boundary=b\r\n\r\n" \
	"prologue\r\n" \
	"--b\r\nContent-Type: text/plain; charset=iso-8859-1\r\n" \
	"Content-Transfer-Encoding: quoted-printable\r\n\r\nGr=FC=DFe\r\n" \
	"--b\r\nContent-Type: text/html\r\n\r\n<b>bo</b>ld\r\n" \
	"--b\r\nContent-Type: image/png\r\nContent-Transfer-Encoding: base64\r\n" \
	"Content-Disposition: attachment; filename*=utf-8''%C3%A4.png\r\n\r\nAHBpeGVs\r\n" \
	"--b\r\nContent-Type: message/rfc822\r\n\r\nFrom: in@d.test\r\n\r\nwithin\r\n" \
	"--b--\r\nepilogue\r\n"

struct world {
	struct arena arena;
	struct sieve_options options;
	struct sieve_input in;
	struct sieve_result result, before; /* the memories of BEFORE are remembered */
	enum sieve_outcome outcome;
	struct fault why;
};

static inline void world_free_script(void *s)
{
	sieve_script_free(&(struct sieve_script *){ s });
}

static inline bool world_has_mailbox(void *arg, const struct sieve_mailbox *m)
{
	return (m->name.n == 0 || bytes_equal_str(m->name, "Spam")) && (m->id.n == 0 || bytes_equal_str(m->id, "M1")) &&
	       (m->special_use.n == 0 || bytes_equal_str(m->special_use, "\\Junk"));
}

static inline bool world_metadata(void *arg, struct bytes mailbox, struct bytes name, struct bytes *value_r)
{
	*value_r = mailbox.n > 0 ? mailbox : BYTES_LIT("server");
	return bytes_equal_str(name, "/shared/comment");
}

/* A script's name is its text, with ` for quotes; but for the names here. */
static inline const struct sieve_script *world_script(void *arg, struct bytes name, bool is_global, struct fault *why)
{
	struct world *w = arg;
	char *text = arena_str(&w->arena, name);
	struct sieve_script *s;

	if (bytes_equal_str(name, "none"))
		return NULL;
	if (is_global)
		text = arena_printf(&w->arena, "require `fileinto`; fileinto `Site`;");
	else if (strncmp(text, "self", 4) == 0 || strncmp(text, "deep", 4) == 0)
		text = arena_printf(&w->arena, "require `include`; include `%s%s`;", text, text[0] == 'd' ? "+" : "");
	for (char *c = text; (c = strchr(c, '`')) != NULL;)
		*c = '"';
	s = sieve_compile(bytes_of(text), SIEVE_ALL_EXTENSIONS, why);
	arena_on_free(&w->arena, world_free_script, s);
	return s;
}

static inline bool world_remembers(void *arg, const uint8_t key[SIEVE_KEY_SIZE])
{
	const struct world *w = arg;

	for (size_t i = 0; i < w->before.memory_count; i++) {
		if (memcmp(w->before.memories[i].key, key, SIEVE_KEY_SIZE) == 0)
			return true;
	}
	return false;
}

static inline bool world_list(void *arg, struct bytes name, struct sieve_members *members_r, struct fault *why)
{
	if (bytes_equal_str(name, "tag:down"))
		return fault_set(why, FAULT_TRANSIENT, "no answer");
	members_r->text = bytes_of(bytes_equal_str(name, "tag:empty") ? "" : "ann@a.test\ncy@c.test\n");
	return bytes_starts(name, BYTES_LIT("tag:"));
}

static inline bool world_environment(void *arg, struct bytes name, struct bytes *value_r)
{
	*value_r = BYTES_LIT("MDA");
	return bytes_equal_str(name, "location");
}

static inline void world_init(struct world *w)
{
	static const struct sieve_host host = { world_has_mailbox, world_metadata,    world_script, world_remembers,
		                                world_list,        world_environment, NULL,         NULL };

	*w = (struct world){ 0 };
	w->options = (struct sieve_options){
		.max_steps = 1000000,
		.max_actions = 4,
		.max_redirects = 2,
		.max_notifications = 2,
		.vacation_max_s = 30 * 86400,
		.duplicate_max_s = 86400,
		.spam_field = BYTES_LIT("X-Spam"),
		.spam_max = 10,
		.virus_field = BYTES_LIT("X-Virus"),
	};
	w->in = (struct sieve_input){
		.message = BYTES_LIT(MAIL),
		.sender = BYTES_LIT("ann@a.test"),
		.recipient = BYTES_LIT("bob+work@b.test"),
		.address = BYTES_LIT("bob@b.test"),
		.unique = BYTES_LIT("u@b.test"),
		.now = 1772452800, /* 2 March 2026 at noon */
		.zone = 60,
		.options = &w->options,
		.host = &host,
		.arg = w,
	};
}

/* Composed mail has clean lines, and no field that a script or a sender has slipped in. */
static inline void world_check_mail(struct bytes text)
{
	struct bytes header = mime_header_of(text), name, body;
	struct bytes known = BYTES_LIT("Message-ID Date From To Cc Subject MIME-Version In-Reply-To References "
	                               "Auto-Submitted X-Auto-Response-Suppress Importance");

	assert(bytes_ends(text, BYTES_LIT("\r\n")) && mime_field(header, "Auto-Submitted").p != NULL);
	for (size_t i = 1, start = 0; i < text.n; i++) {
		assert(text.p[i] != 0 && (text.p[i] == '\n') == (text.p[i - 1] == '\r') && i - start <= 1000);
		start = text.p[i] == '\n' ? i : start;
	}
	while (mime_next_field(&header, &name, &body))
		assert(bytes_has_word(known, name) || bytes_starts_nocase(name, BYTES_LIT("Content-")));
}

/* Run SCRIPTS, and free them before the result is read. Returns the actions, joined by ';', or "error: ...". */
static inline char *world_run(struct world *w, struct sieve_script **scripts, size_t count)
{
	struct buffer b = { 0 };
	char *text;

	w->outcome = sieve_run((const struct sieve_script *const *)scripts, count, &w->in, &w->arena, &w->result,
	                       &w->why);
	for (size_t i = 0; i < count; i++)
		sieve_script_free(&scripts[i]);
	if (w->outcome != SIEVE_DONE) {
		assert(w->result.action_count + w->result.memory_count == 0 && strncmp(w->why.what, "line ", 5) == 0);
		return arena_printf(&w->arena, "error: %s", w->why.what);
	}
	for (size_t i = 0; i < w->result.action_count; i++) {
		const struct sieve_action *a = &w->result.actions[i];

		assert(mime_header_of(a->header).n == a->header.n);
		if (a->kind == SIEVE_REPLY || a->kind == SIEVE_NOTIFY)
			world_check_mail(a->text);
	}
	sieve_result_write(&b, &w->result);
	text = arena_str(&w->arena, bytes_trim(buffer_bytes(&b)));
	buffer_fini(&b);
	for (char *c = text; (c = strchr(c, '\n')) != NULL;)
		*c = ';';
	return text;
}

/* Append a `require` of every extension but ihave, which would put off errors. */
static inline void world_require_all(struct buffer *to)
{
	struct buffer names = { 0 };

	sieve_extensions_write(&names, SIEVE_ALL_EXTENSIONS);
	for (struct bytes rest = buffer_bytes(&names), name; words_next(&rest, &name);) {
		if (!bytes_equal_str(name, "ihave"))
			buffer_addf(to, "require \"%.*s\";", BYTES_FMT(name));
	}
	buffer_fini(&names);
}

#endif
