/* alert_bounces.c - recognizes the bounce of an alert by the Message-ID that it quotes.
 *
 * The sender of an alert and the member that delivers its bounce are often different daemons. The id therefore has all
 * facts, with an HMAC whose key is the members' login at the MTA, so that a stranger cannot raise a warning.
 *
 * A later alert does not end a bounce, because the bounce is itself announced by one. It ends when the mail of a later
 * `roost test-alert` has reached the postmaster, when alert_to changes, or after a week. */
#include "alert_bounces.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "alert_mail.h"
#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "json.h"
#include "mime.h"

#define ALERT_ID_START "<alert."
#define ALERT_MAC_SIZE 12
#define BOUNCE_LIFETIME_US (UINT64_C(7) * 86400 * 1000000)
#define MAX_EXAMINED_SIZE 65536 /* of a bounce */
#define MAX_BOUNCE_REASON 200
#define MAX_BOUNCE_NOTE_SIZE 16384

struct alert_id {
	uint64_t sent_us, recipient, is_test;
};

struct alert_bounce {
	uint64_t sent_us; /* 0: there is none */
	char from[MAX_ALERT_ADDRESS + 1], to[MAX_ALERT_ADDRESS + 1], reason[MAX_BOUNCE_REASON + 1];
};

static struct {
	atomic_bool is_unsaved;
	pthread_mutex_t lock; /* guards what follows */
	struct alert_bounce last[MAX_ALERT_RECIPIENTS];
	uint64_t tested_us;
} alert_bounces = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* Empty if there is none. */
static struct bytes alert_address(const struct config *c, size_t index)
{
	struct bytes address;

	return config_word(c, "alert_to", index, &address) ? address : BYTES_NONE;
}

/* ---- ids ---- */

static void sign_alert_id(const struct config *c, const struct alert_id *id, uint8_t mac_r[EVP_MAX_MD_SIZE])
{
	struct buffer key = { 0 }, text = { 0 };

	buffer_add_str(&key, "alert ");
	buffer_add(&key, bytes_of(config_string(c, "smtp_auth_password")));
	buffer_addf(&text, "%" PRIu64 " %" PRIu64 " %.*s %.*s", id->sent_us, id->is_test,
	            BYTES_FMT(alert_address(c, 0)), BYTES_FMT(alert_address(c, id->recipient)));
	(void)HMAC(EVP_sha256(), key.p, (int)key.n, text.p, text.n, mac_r, NULL);
	explicit_bzero(key.p, key.n);
	buffer_fini(&key);
	buffer_fini(&text);
}

const char *alert_message_id(const struct config *c, size_t recipient, bool is_test, struct arena *a)
{
	const struct alert_id id = { (uint64_t)clock_wall_us(), recipient, is_test };
	const struct bytes from = alert_address(c, 0);
	uint8_t mac[EVP_MAX_MD_SIZE] = { 0 };
	struct buffer text = { 0 };

	sign_alert_id(c, &id, mac);
	buffer_addf(&text, "alert.%" PRIu64 ".%zu.%d.", id.sent_us, recipient, is_test);
	buffer_add_hex(&text, bytes_make(mac, ALERT_MAC_SIZE));
	buffer_add(&text, bytes_from(from, bytes_find(from, '@')));
	return arena_adopt_str(a, &text);
}

/* False: the first id of an alert in TEXT is not genuine, or there is none. */
static bool find_alert_id(const struct config *c, struct bytes text, struct alert_id *id_r)
{
	const struct bytes start = BYTES_LIT(ALERT_ID_START);
	struct bytes rest = bytes_from(text, bytes_search(text, start) + start.n);
	uint8_t given[ALERT_MAC_SIZE], mac[EVP_MAX_MD_SIZE] = { 0 };

	if (!bytes_to_u64(bytes_cut(&rest, '.'), INT64_MAX, &id_r->sent_us))
		return false;
	if (!bytes_to_u64(bytes_cut(&rest, '.'), MAX_ALERT_RECIPIENTS - 1, &id_r->recipient))
		return false;
	if (!bytes_to_u64(bytes_cut(&rest, '.'), 1, &id_r->is_test))
		return false;
	if (!bytes_read_hex(bytes_cut(&rest, '@'), given, sizeof(given)))
		return false;
	sign_alert_id(c, id_r, mac);
	return CRYPTO_memcmp(given, mac, sizeof(given)) == 0;
}

/* ---- deliveries ---- */

/* The body of the first field NAME anywhere in a report (RFC 3464). START is a line end, the name in lower case, and a
 * colon. */
static struct bytes report_field(struct bytes report, struct bytes start)
{
	struct bytes rest = bytes_from(report, bytes_search_lower(report, start) + 1), name, body;

	return mime_next_field(&rest, &name, &body) ? bytes_trim(body) : BYTES_NONE;
}

/* The text comes from another site, so only printable ASCII is kept. */
static void set_bounce_reason(struct alert_bounce *b, struct bytes text)
{
	size_t n = 0;

	for (size_t i = 0; i < text.n && n < MAX_BOUNCE_REASON; i++) {
		if (text.p[i] > ' ')
			b->reason[n++] = text.p[i] < 0x7f ? (char)text.p[i] : '?';
		else if (n > 0 && b->reason[n - 1] != ' ')
			b->reason[n++] = ' ';
	}
	b->reason[n] = '\0';
}

static void keep_bounce(size_t recipient, uint64_t sent_us, struct bytes from, struct bytes to, struct bytes reason)
{
	struct alert_bounce *b = &alert_bounces.last[recipient];

	(void)pthread_mutex_lock(&alert_bounces.lock);
	if (sent_us > b->sent_us) {
		b->sent_us = sent_us;
		(void)snprintf(b->from, sizeof(b->from), "%.*s", BYTES_FMT(from));
		(void)snprintf(b->to, sizeof(b->to), "%.*s", BYTES_FMT(to));
		set_bounce_reason(b, reason);
	}
	(void)pthread_mutex_unlock(&alert_bounces.lock);
}

static void keep_test_time(uint64_t sent_us)
{
	(void)pthread_mutex_lock(&alert_bounces.lock);
	alert_bounces.tested_us = MAX(alert_bounces.tested_us, sent_us);
	(void)pthread_mutex_unlock(&alert_bounces.lock);
}

/* Notices of a delay and automatic replies quote the id too, but have no failed action. */
static void examine_report(const struct config *c, struct bytes report)
{
	struct alert_id id;
	struct bytes reason;

	if (!find_alert_id(c, report, &id))
		return;
	if (!bytes_starts_nocase(report_field(report, BYTES_LIT("\naction:")), BYTES_LIT("failed")))
		return;
	reason = report_field(report, BYTES_LIT("\ndiagnostic-code:"));
	reason = bytes_from(reason, bytes_find(reason, ';') + 1);
	if (reason.n == 0)
		reason = report_field(report, BYTES_LIT("\nstatus:"));
	keep_bounce(id.recipient, id.sent_us, alert_address(c, 0), alert_address(c, id.recipient), reason);
	alert_bounces.is_unsaved = true;
}

/* The test for the first address is sent first, so the bounces of the others are later than it. */
static void examine_own_mail(const struct config *c, struct bytes message)
{
	struct alert_id id;

	if (!find_alert_id(c, mime_field(mime_header_of(message), "Message-ID"), &id))
		return;
	if (!id.is_test || id.recipient != 0)
		return;
	keep_test_time(id.sent_us);
	alert_bounces.is_unsaved = true;
}

void alert_bounces_examine(const struct config *c, struct bytes sender, struct bytes message)
{
	const struct bytes from = alert_address(c, 0), start = bytes_sub(message, 0, MAX_EXAMINED_SIZE);

	if (from.n == 0)
		return;
	if (sender.n == 0)
		examine_report(c, start);
	else if (bytes_equal_nocase(sender, from))
		examine_own_mail(c, start);
}

/* ---- the status and the note ---- */

static bool is_bounce_current(const struct config *c, size_t recipient, const struct alert_bounce *b)
{
	if (b->sent_us + BOUNCE_LIFETIME_US < (uint64_t)clock_wall_us())
		return false;
	return bytes_equal_str(alert_address(c, 0), b->from) && bytes_equal_str(alert_address(c, recipient), b->to);
}

static void add_bounce_json(size_t recipient, const struct alert_bounce *b, struct buffer *to)
{
	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_u64(to, "recipient", recipient);
	json_key_u64(to, "sent_us", b->sent_us);
	json_key_string(to, "from", bytes_of(b->from));
	json_key_string(to, "to", bytes_of(b->to));
	json_key_string(to, "reason", bytes_of(b->reason));
	buffer_add_u8(to, '}');
}

void alert_bounces_json(const struct config *c, struct buffer *to)
{
	size_t count = 0;

	(void)pthread_mutex_lock(&alert_bounces.lock);
	if (alert_bounces.tested_us != 0)
		json_key_u64(to, "tested_us", alert_bounces.tested_us);
	for (size_t i = 0; i < MAX_ALERT_RECIPIENTS; i++) {
		if (!is_bounce_current(c, i, &alert_bounces.last[i]))
			continue;
		if (count++ == 0) {
			json_key(to, "bounces");
			buffer_add_u8(to, '[');
		}
		add_bounce_json(i, &alert_bounces.last[i], to);
	}
	if (count > 0)
		buffer_add_u8(to, ']');
	(void)pthread_mutex_unlock(&alert_bounces.lock);
}

/* The caller frees it. NULL: there is no configdirectory. */
static char *bounce_note_path(const struct config *c)
{
	const char *dir = config_string(c, "configdirectory");

	return dir != NULL ? must_printf("%s/alert-bounces.note", dir) : NULL;
}

void alert_bounces_load(const struct config *c)
{
	char *path = bounce_note_path(c);
	struct buffer text = { 0 };
	json_t *note = NULL, *b;
	size_t i;

	if (path != NULL && file_read_all(path, MAX_BOUNCE_NOTE_SIZE, &text, NULL, NULL))
		note = json_loadb((const char *)text.p, text.n, 0, NULL);
	keep_test_time(json_get_number(note, "tested_us"));
	json_array_foreach (json_object_get(note, "bounces"), i, b) {
		if (json_get_number(b, "recipient") < MAX_ALERT_RECIPIENTS)
			keep_bounce(json_get_number(b, "recipient"), json_get_number(b, "sent_us"),
			            json_get_bytes(b, "from"), json_get_bytes(b, "to"), json_get_bytes(b, "reason"));
	}
	json_decref(note);
	buffer_fini(&text);
	free(path);
}

void alert_bounces_save(const struct config *c)
{
	struct buffer text = { 0 };
	struct fault ignored;
	char *path;

	if (!atomic_exchange(&alert_bounces.is_unsaved, false))
		return;
	path = bounce_note_path(c);
	buffer_add_u8(&text, '{');
	alert_bounces_json(c, &text);
	buffer_add_str(&text, "}\n");
	if (path != NULL && !file_replace(path, buffer_bytes(&text), 0600, &ignored))
		alert_bounces.is_unsaved = true;
	buffer_fini(&text);
	free(path);
}
