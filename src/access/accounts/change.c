/* change.c - the records of the log of changes. The record "site/changes" orders concurrent writers. */
#include "change.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "account.h"
#include "arena.h"
#include "clock.h"
#include "event_history.h"
#include "words.h"

#define NUMBER_DIGITS 20
#define RELEASED_KEY_DIGITS 3
#define RELEASED_DIGITS 9
#define MAX_RELEASED_FIELDS 256

static const char *const kind_names[] = {
	[CHANGE_RENAME] = "rename", [CHANGE_DELETE] = "delete", [CHANGE_MOVE] = "move"
};

static struct bytes name_of(uint64_t number, char name[NUMBER_DIGITS + 1])
{
	(void)snprintf(name, NUMBER_DIGITS + 1, "%020" PRIu64, number);
	return bytes_of(name);
}

uint64_t change_last(struct registry_txn *t)
{
	return json_get_number(registry_get(t, SITE_RECORDS, BYTES_LIT(SITE_CHANGES_RECORD)), "last");
}

static void add_move_to_history(struct registry_txn *t, const struct change *c)
{
	const bool has_partition = bytes_of(c->partition).n > 0;
	struct arena a = { 0 };
	const char *server = arena_str(&a, bytes_of(c->server));
	const char *text = arena_printf(&a, "%s has moved from %.*s to %s%s%s", c->mailbox,
	                                BYTES_FMT(bytes_of(c->source)), server, has_partition ? "!" : "",
	                                has_partition ? c->partition : "");

	event_history_add(t, "moves", &(struct cluster_event){ c->number, "moved", false, server, c->mailbox, text });
	arena_fini(&a);
}

void change_add(struct registry_txn *t, struct change *c)
{
	const uint64_t now = (uint64_t)clock_wall_us(), next = change_last(t) + 1;
	char name[NUMBER_DIGITS + 1];
	json_t *record;

	c->number = now > next ? now : next;
	registry_set_number(registry_edit(t, SITE_RECORDS, BYTES_LIT(SITE_CHANGES_RECORD)), "last", c->number);
	record = registry_edit(t, CHANGE_RECORDS, name_of(c->number, name));
	registry_set_text(record, "kind", bytes_of(kind_names[c->kind]));
	registry_set_text(record, "account", bytes_of(c->account));
	registry_set_text(record, "mailbox", bytes_of(c->mailbox));
	registry_set_text(record, "new_mailbox", bytes_of(c->new_mailbox));
	registry_set_text(record, "source", bytes_of(c->source));
	registry_set_text(record, "server", bytes_of(c->server));
	registry_set_text(record, "partition", bytes_of(c->partition));
	registry_set_text(record, "job", bytes_of(c->job));
	registry_set_text(record, "options", bytes_of(c->options));
	if (c->kind == CHANGE_MOVE && bytes_of(c->server).n > 0)
		add_move_to_history(t, c);
}

struct search {
	struct registry_txn *t;
	struct change *change;
	bool is_found;
};

static const char *copy_field(struct search *s, const json_t *record, const char *field)
{
	return registry_copy(s->t, bytes_of(json_get_text(record, field)));
}

/* Changes of a kind that a later release has added are skipped. */
static bool read_change(void *arg, struct bytes name, const json_t *record)
{
	struct search *s = arg;
	struct change *c = s->change;

	for (size_t i = 0; i < sizeof(kind_names) / sizeof(kind_names[0]); i++) {
		if (strcmp(json_get_text(record, "kind"), kind_names[i]) != 0)
			continue;
		*c = (struct change){ .kind = (enum change_kind)i,
			              .account = copy_field(s, record, "account"),
			              .mailbox = copy_field(s, record, "mailbox"),
			              .new_mailbox = copy_field(s, record, "new_mailbox"),
			              .source = copy_field(s, record, "source"),
			              .server = copy_field(s, record, "server"),
			              .partition = copy_field(s, record, "partition"),
			              .job = copy_field(s, record, "job"),
			              .options = copy_field(s, record, "options") };
		s->is_found = bytes_to_u64(name, UINT64_MAX, &c->number);
	}
	return !s->is_found;
}

bool change_after(struct registry_txn *t, uint64_t number, struct change *change_r)
{
	struct search s = { .t = t, .change = change_r };
	char name[NUMBER_DIGITS + 1];

	registry_list(t, CHANGE_RECORDS, BYTES_NONE, name_of(number, name), read_change, &s);
	return s.is_found;
}

struct walk {
	struct registry_txn *t;
	change_fn *fn;
	void *arg;
	const char *field; /* if it is set, only changes in which it has VALUE are visited */
	struct bytes value;
};

static bool visit_change(void *arg, struct bytes name, const json_t *record)
{
	const struct walk *w = arg;
	struct change c;
	struct search s = { .t = w->t, .change = &c };

	if (w->field != NULL && !bytes_equal_str(w->value, json_get_text(record, w->field)))
		return true;
	return read_change(&s, name, record) || w->fn(w->arg, &c);
}

static void walk_changes(struct walk w, uint64_t number)
{
	char name[NUMBER_DIGITS + 1];

	registry_list_tagged(w.t, CHANGE_RECORDS, w.value, name_of(number, name), visit_change, &w);
}

void change_each(struct registry_txn *t, uint64_t number, change_fn *fn, void *arg)
{
	walk_changes((struct walk){ t, fn, arg, NULL, BYTES_NONE }, number);
}

void change_each_of_account(struct registry_txn *t, struct bytes id, uint64_t number, change_fn *fn, void *arg)
{
	walk_changes((struct walk){ t, fn, arg, "account", id }, number);
}

void change_each_of_mailbox(struct registry_txn *t, struct bytes mailbox, uint64_t number, change_fn *fn, void *arg)
{
	walk_changes((struct walk){ t, fn, arg, "mailbox", mailbox }, number);
}

void change_each_of_kind(struct registry_txn *t, enum change_kind kind, uint64_t number, change_fn *fn, void *arg)
{
	walk_changes((struct walk){ t, fn, arg, "kind", bytes_of(kind_names[kind]) }, number);
}

/* Returns the record's name. In NAME, the field's name follows it. */
static struct bytes released_name(struct registry_txn *t, struct bytes inbox, char name[NUMBER_DIGITS + 1])
{
	const struct bytes lower = registry_lower(t, inbox);

	(void)snprintf(name, NUMBER_DIGITS + 1, "%016" PRIx64, (uint64_t)XXH64(lower.p, lower.n, 0));
	name[RELEASED_DIGITS] = '\0';
	return bytes_make(name, RELEASED_KEY_DIGITS);
}

static void note_released(json_t *record, const char *field, uint64_t number)
{
	if (json_object_size(record) >= MAX_RELEASED_FIELDS)
		field = "last";
	if (json_get_number(record, field) < number)
		registry_set_number(record, field, number);
}

/* A move does not count, because a partition need not journal that it has passed one. */
void change_forget(struct registry_txn *t, const struct change *c)
{
	char name[NUMBER_DIGITS + 1];

	registry_remove(t, CHANGE_RECORDS, name_of(c->number, name));
	if (c->kind == CHANGE_MOVE)
		return;
	note_released(registry_edit(t, RELEASED_RECORDS, released_name(t, bytes_of(c->mailbox), name)),
	              name + RELEASED_KEY_DIGITS, c->number);
	note_released(registry_edit(t, RELEASED_RECORDS, BYTES_LIT("any")), "last", c->number);
}

uint64_t change_last_forgotten(struct registry_txn *t)
{
	return json_get_number(registry_peek(t, RELEASED_RECORDS, BYTES_LIT("any")), "last");
}

uint64_t change_last_forgotten_of(struct registry_txn *t, struct bytes inbox)
{
	char name[NUMBER_DIGITS + 1];
	const json_t *record = registry_peek(t, RELEASED_RECORDS, released_name(t, inbox, name));
	const uint64_t own = json_get_number(record, name + RELEASED_KEY_DIGITS), any = json_get_number(record, "last");

	return own > any ? own : any;
}

bool change_job_waits_for(struct registry_txn *t, const struct change *c, const char *server)
{
	const json_t *job = registry_get(t, JOB_RECORDS, bytes_of(c->job));

	return words_have(bytes_of(json_get_text(job, "waits_for")), bytes_of(server));
}
