/* fe_waiting_mail.c - a fixed table of the mailboxes whose mail is being deferred. A mailbox has waited from its first
 * deferral to its latest one, so a sender who tries only once causes no warning. While the table is empty, a delivery
 * takes no lock. */
#include "fe_waiting_mail.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clock.h"
#include "fe_part.h"
#include "json.h"
#include "trace.h"

#define MAX_WAITING_MAILBOXES 128
#define MAX_NAMED_WAITING 10
#define WAITING_WARNS_S (2 * 3600)
#define WAITING_MEMORY_S (7 * 3600) /* Exim pauses for up to six hours between attempts */
#define MAX_QUEUE_ID_AGE_S (30 * 86400)
#define QUEUE_ID_SECONDS_DIGITS 6
#define QUEUE_ID_TIME_DIGITS 10

struct waiting_mailbox {
	char name[256];
	bool is_address; /* no mailbox was found, so NAME is the recipient */
	int64_t first_s; /* since 1970 */
	int64_t last_s;
	char reply[160];
};

static struct {
	pthread_mutex_t lock;
	struct waiting_mailbox at[MAX_WAITING_MAILBOXES];
	atomic_size_t count; /* of the used entries, which come first */
} waiting_mail = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* ---- the table; under its lock ---- */

static int64_t waited_s(const struct waiting_mailbox *m)
{
	return m->last_s - m->first_s;
}

/* Remove the entry NAME, unless that is NULL, and the entries without a recent attempt. */
static void remove_waiting_mailboxes(const char *name)
{
	const int64_t now_s = clock_wall_s();

	for (size_t i = waiting_mail.count; i-- > 0;) {
		struct waiting_mailbox *m = &waiting_mail.at[i];
		const bool is_named = name != NULL && strcasecmp(m->name, name) == 0;

		if (is_named || now_s >= m->last_s + WAITING_MEMORY_S)
			*m = waiting_mail.at[--waiting_mail.count];
	}
}

/* In a full table, LATEST replaces the entry that has waited least, so a flood of addresses hides no warning. */
static void store_waiting_mailbox(struct waiting_mailbox latest)
{
	struct waiting_mailbox *place = waiting_mail.at;

	remove_waiting_mailboxes(NULL);
	for (struct waiting_mailbox *m = waiting_mail.at; m < waiting_mail.at + waiting_mail.count; m++) {
		if (strcasecmp(m->name, latest.name) == 0) {
			if (m->first_s < latest.first_s)
				latest.first_s = m->first_s;
			*m = latest;
			return;
		}
		if (waited_s(m) < waited_s(place))
			place = m;
	}
	if (waiting_mail.count < MAX_WAITING_MAILBOXES)
		place = &waiting_mail.at[waiting_mail.count++];
	*place = latest;
}

/* ---- replies ---- */

/* The mailbox is full, missing or not ready. */
static bool is_deferral_by_mailbox(struct bytes reply)
{
	return bytes_starts(bytes_from(reply, 4), BYTES_LIT("4.2.2 ")) || bytes_starts(reply, BYTES_LIT("451 4.3.0 "));
}

/* The mailbox accepts mail again, or no longer exists. */
static bool ends_waiting(struct bytes reply)
{
	return bytes_starts(reply, BYTES_LIT("2")) || bytes_starts(reply, BYTES_LIT("550 5.1.1 "));
}

/* A long queue id of Postfix begins with the seconds and the microseconds of the message's arrival, in base 52, and a
 * 'z' follows them. So a restart of the frontend does not reset the wait. For any other id, the result is NOW_S. */
static int64_t arrival_by_queue_id(struct bytes id, int64_t now_s)
{
	const struct bytes digits = BYTES_LIT("0123456789BCDFGHJKLMNPQRSTVWXYZbcdfghjklmnpqrstvwxyz");
	int64_t seconds = 0;

	if (id.n <= QUEUE_ID_TIME_DIGITS || id.p[QUEUE_ID_TIME_DIGITS] != 'z')
		return now_s;
	for (size_t i = 0; i < QUEUE_ID_SECONDS_DIGITS; i++)
		seconds = seconds * (int64_t)digits.n + (int64_t)bytes_find(digits, id.p[i]);
	return seconds < now_s && seconds > now_s - MAX_QUEUE_ID_AGE_S ? seconds : now_s;
}

/* An entry with only a name. All addresses of a user share one. A shared folder has its internal name. */
static struct waiting_mailbox waiting_mailbox_of(struct frontend *fe, struct bytes recipient,
                                                 const struct fe_recipient *target)
{
	struct buffer user = { 0 }, folder = { 0 };
	struct waiting_mailbox m = { 0 };
	struct bytes name;

	if (target != NULL)
		names_recipient(fe->config, &fe->mailbox_names, bytes_of(target->address),
		                config_switch(fe->config, "lmtp_downcase_rcpt"), &user, &folder);
	name = buffer_bytes(user.n > 0 ? &user : &folder);
	m.is_address = name.n == 0;
	(void)snprintf(m.name, sizeof(m.name), "%.*s", BYTES_FMT(m.is_address ? recipient : name));
	buffer_fini(&user);
	buffer_fini(&folder);
	return m;
}

static void note_waiting_mailbox(struct waiting_mailbox m, const char *reply, struct bytes queue_id)
{
	m.last_s = clock_wall_s();
	m.first_s = arrival_by_queue_id(queue_id, m.last_s);
	(void)snprintf(m.reply, sizeof(m.reply), "%s", reply);
	(void)pthread_mutex_lock(&waiting_mail.lock);
	store_waiting_mailbox(m);
	(void)pthread_mutex_unlock(&waiting_mail.lock);
}

/* An earlier attempt may have found no mailbox, so the recipient can have an entry too. */
static void end_waiting(struct frontend *fe, struct bytes recipient, const struct fe_recipient *target)
{
	const struct waiting_mailbox mailbox = waiting_mailbox_of(fe, recipient, target);
	const struct waiting_mailbox address = waiting_mailbox_of(fe, recipient, NULL);

	(void)pthread_mutex_lock(&waiting_mail.lock);
	remove_waiting_mailboxes(mailbox.name);
	remove_waiting_mailboxes(address.name);
	(void)pthread_mutex_unlock(&waiting_mail.lock);
}

/* The queue id of an MTA on another host could name an unrelated message in this host's queue. */
static void hold_left_out_message(const struct fe_lmtp *s)
{
	if (!conn_is_loopback(s->line.conn))
		return;
	FE_PARTS_EACH (part, s->fe, hold_message)
		part->hold_message(s->fe, buffer_bytes(&s->queue));
}

void fe_waiting_note_reply(const struct fe_lmtp *s, struct bytes recipient, const struct fe_recipient *target,
                           const char *reply)
{
	const struct bytes text = bytes_of(reply);

	if (is_deferral_by_mailbox(text))
		note_waiting_mailbox(waiting_mailbox_of(s->fe, recipient, target), reply, buffer_bytes(&s->queue));
	else if (waiting_mail.count > 0 && ends_waiting(text))
		end_waiting(s->fe, recipient, target);
	else if (bytes_starts(text, BYTES_LIT("451 4.6.0 "))) /* only CAUSE_SUSPECT has this status */
		hold_left_out_message(s);
}

void fe_waiting_note_refusal(struct frontend *fe, const struct fe_recipient *target, const char *reply)
{
	if (is_deferral_by_mailbox(bytes_of(reply)))
		note_waiting_mailbox(waiting_mailbox_of(fe, bytes_of(target->address), target), reply, BYTES_NONE);
}

/* ---- the status ---- */

static int compare_waiting_mailboxes(const void *a, const void *b)
{
	const struct waiting_mailbox *x = a, *y = b;

	return x->first_s != y->first_s ? (x->first_s < y->first_s ? -1 : 1) : strcmp(x->name, y->name);
}

static void add_waiting_mailbox(struct buffer *list, const struct waiting_mailbox *m)
{
	json_sep(list);
	buffer_add_u8(list, '{');
	json_key_string(list, "name", bytes_of(m->name));
	json_key_u64(list, "waited_s", (uint64_t)waited_s(m));
	json_key_string(list, "reply", trace_censor(bytes_of(m->reply)));
	buffer_add_u8(list, '}');
}

void fe_waiting_json(struct frontend *fe, struct buffer *to)
{
	struct buffer list = { 0 };
	size_t count = 0, named = 0;

	(void)pthread_mutex_lock(&waiting_mail.lock);
	remove_waiting_mailboxes(NULL);
	qsort(waiting_mail.at, waiting_mail.count, sizeof(waiting_mail.at[0]), compare_waiting_mailboxes);
	for (const struct waiting_mailbox *m = waiting_mail.at; m < waiting_mail.at + waiting_mail.count; m++) {
		const bool is_hidden = m->is_address && trace_censor(bytes_of(m->name)).n == 0;

		if (waited_s(m) < WAITING_WARNS_S)
			continue;
		count++;
		if (!is_hidden && named++ < MAX_NAMED_WAITING)
			add_waiting_mailbox(&list, m);
	}
	(void)pthread_mutex_unlock(&waiting_mail.lock);
	if (count > 0) {
		json_key(to, "waiting_mailboxes");
		buffer_addf(to, "{\"count\":%zu,\"longest\":[%.*s]}", count, BYTES_FMT(buffer_bytes(&list)));
	}
	buffer_fini(&list);
}
