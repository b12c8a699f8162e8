/* role_sealing.c - a *pass* examines all records with secret members, a few in each update. One follows the start, a
 * reload, a change of the keys, and the arrival of a record in the wrong form. Several processes may work concurrently.
 *
 * Nothing is converted to a word that some login process has not reported, because that would lock its users out. */
#include "role_sealing.h"

#include <stdio.h>

#include "account.h"
#include "clock.h"
#include "json.h"
#include "login_secret.h"
#include "registry_batch.h"
#include "registry_rules.h"
#include "sealing.h"
#include "words.h"

#define SEALING_STEP_RECORDS 100
#define SEALING_STEP_BYTES (64u << 10)

struct sealing_pass {
	size_t row; /* of registry_rule_table; beyond its end, the pass is over */
	char after[REGISTRY_MAX_KEY + 1];
	size_t unreadable, postponed; /* records */
};

static struct {
	struct sealing_pass pass, next; /* before and after the update in progress */
	atomic_bool wants_pass;
	atomic_size_t unreadable, postponed; /* in the last complete pass */
} sealing = { .pass.row = SIZE_MAX, .wants_pass = true };

/* ---- the agreement on a word ---- */

struct word_survey {
	struct bytes current, own_first; /* ids of words */
	const char *dissenter;           /* a frontend whose first word is another one; NULL: none */
	const char *lacking;             /* one that lacks the current word */
};

static struct word_survey survey_words(const struct config *c, struct registry_txn *t)
{
	const json_t *keys = registry_get(t, "", BYTES_LIT(LOGIN_KEYS_RECORD)), *reported;
	struct word_survey s = { .current = json_get_bytes(keys, "current") };
	const char *frontend;
	struct bytes word;

	if (config_word(c, "login_secret", 0, &word))
		s.own_first = bytes_of(login_secret_id(t, word));
	json_object_foreach (json_object_get(keys, "frontends"), frontend, reported) {
		struct bytes ids = bytes_of(json_string_value(reported));

		if (!bytes_has_word(ids, s.current))
			s.lacking = frontend;
		if (!bytes_equal(bytes_cut(&ids, ' '), s.own_first))
			s.dissenter = frontend;
	}
	return s;
}

static void report_own_words(const struct config *c, struct registry_txn *t, json_t *keys)
{
	struct buffer ids = { 0 };

	for (struct bytes word, rest = config_words(c, "login_secret"); words_next(&rest, &word);)
		buffer_addf(&ids, "%s%s", ids.n > 0 ? " " : "", login_secret_id(t, word));
	if (json_object_get(keys, "frontends") == NULL)
		(void)json_object_set_new(keys, "frontends", json_object());
	registry_set_text(json_object_get(keys, "frontends"), config_string(c, "member"), buffer_bytes(&ids));
	buffer_fini(&ids);
}

static void note_conversion(struct registry_txn *t)
{
	json_t *record = registry_edit(t, "", BYTES_LIT(SEALING_RECORD));

	if (json_get_number(record, "since") == 0)
		registry_set_number(record, "since", (uint64_t)clock_wall_us());
	registry_set_flag(record, "converting", true);
}

/* Returns whether all login processes have the current word. */
static bool agree_on_word(const struct config *c, struct registry_txn *t)
{
	json_t *keys = registry_edit(t, "", BYTES_LIT(LOGIN_KEYS_RECORD));
	struct word_survey s;

	report_own_words(c, t, keys);
	s = survey_words(c, t);
	if (s.current.n > 0 && (s.dissenter != NULL || bytes_equal(s.current, s.own_first)))
		return s.lacking == NULL;
	if (s.current.n > 0 && sealing_record(t) != NULL)
		note_conversion(t);
	registry_set_text(keys, "current", s.own_first);
	return false; /* the change causes another pass */
}

/* ---- a step ---- */

struct sealing_step {
	struct registry_txn *t;
	const struct config *config;
	struct bytes word;
	bool decrypts, may_write;
	size_t records, bytes;
};

static struct sealing_step begin_sealing_step(const struct config *c, struct registry_txn *t)
{
	return (struct sealing_step){
		.t = t, .config = c, .word = login_secret_current(c, t), .decrypts = login_secret_is_abandoned(c, t)
	};
}

static bool has_wrong_form(const struct sealing_step *s, struct secret_census n)
{
	return n.older + (s->decrypts ? n.current : n.plain) > 0;
}

static bool has_room_in_step(const struct sealing_step *s)
{
	return s->records < SEALING_STEP_RECORDS && s->bytes < SEALING_STEP_BYTES;
}

static bool convert_sealed_record(void *arg, struct bytes key, struct bytes record)
{
	struct sealing_step *s = arg;
	const struct secret_census n = login_secret_examine(s->config, s->word, key, record);

	(void)snprintf(sealing.next.after, sizeof(sealing.next.after), "%.*s", BYTES_FMT(key));
	sealing.next.unreadable += n.unreadable > 0;
	s->records++;
	s->bytes += record.n;
	if (has_wrong_form(s, n) && s->may_write) {
		registry_rewrite(s->t, key);
		note_conversion(s->t);
	} else {
		sealing.next.postponed += has_wrong_form(s, n);
	}
	return has_room_in_step(s);
}

/* Masters erase their journals when SEALING_RECORD loses its flag, and all daemons their copies as after a purge. */
static void finish_conversion(const struct sealing_step *s)
{
	if (s->decrypts && sealing.next.unreadable == 0) {
		registry_remove(s->t, "", BYTES_LIT(SEALING_RECORD));
	} else if (!s->decrypts && json_get_flag(sealing_record(s->t), "converting")) {
		registry_set_flag(registry_edit(s->t, "", BYTES_LIT(SEALING_RECORD)), "converting", false);
		registry_rewrite(s->t, BYTES_LIT(SEALING_RECORD)); /* this update may also have set the flag */
		registry_rewrite(s->t, BYTES_LIT(REGISTRY_ERASURE_KEY));
	}
}

static bool decide_sealing_step(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct config *c = sealing_job.config;
	const bool is_agreed = agree_on_word(c, t);
	struct sealing_step s = begin_sealing_step(c, t);
	struct sealing_pass *p = &sealing.next;

	*p = sealing_is_in_use(t) ? sealing.pass : (struct sealing_pass){ .row = SIZE_MAX };
	s.may_write = s.decrypts || (is_agreed && s.word.n > 0 && backend_wall_is_up(t));
	if (backend_wall_is_up(t) && sealing_record(t) == NULL)
		note_conversion(t);
	for (; p->row < registry_rule_count; p->row++, p->after[0] = '\0') {
		const struct registry_rules *row = &registry_rule_table[p->row];

		if (row->secrets[0] != '\0')
			registry_list_raw(t, "", bytes_of(row->prefix), bytes_of(p->after), convert_sealed_record, &s);
		if (!has_room_in_step(&s))
			return true;
	}
	if (s.may_write && p->postponed == 0 && !atomic_load(&sealing.wants_pass))
		finish_conversion(&s);
	return true;
}

static void end_sealing_step(void *arg, const struct fault *why)
{
	if (why != NULL)
		return;
	sealing.pass = sealing.next;
	if (sealing.pass.row >= registry_rule_count) {
		atomic_store(&sealing.unreadable, sealing.pass.unreadable);
		atomic_store(&sealing.postponed, sealing.pass.postponed);
	}
	runner_wake_now(&sealing_job);
}

/* ---- the job ---- */

static bool takes_part_in_sealing(const struct config *c, struct registry_txn *t)
{
	return config_words(c, "login_secret").n > 0 && accounts_are_kept(t) &&
	       (config_switch(c, "restrict_backends") || sealing_is_in_use(t));
}

static void run_sealing(struct runner_job *job)
{
	struct registry_txn *t = registry_read();
	const bool takes_part = takes_part_in_sealing(job->config, t);

	registry_end(&t);
	if (takes_part && sealing.pass.row >= registry_rule_count && atomic_exchange(&sealing.wants_pass, false))
		sealing.pass = (struct sealing_pass){ 0 };
	if (takes_part && sealing.pass.row < registry_rule_count)
		runner_update(job, decide_sealing_step, end_sealing_step, NULL);
}

static void request_sealing_pass(struct runner_job *job)
{
	atomic_store(&sealing.wants_pass, true);
	runner_wake_now(job);
}

/* While some records are unreadable, any change may have replaced one of them. */
static bool record_needs_pass(const struct config *c, struct registry_txn *t, struct bytes key)
{
	const struct sealing_step s = begin_sealing_step(c, t);
	struct secret_census n = { 0 };
	struct buffer text = { 0 };
	struct registry_line line;
	struct bytes lines;

	(void)registry_export_record(t, key, &text);
	lines = buffer_bytes(&text);
	if (registry_batch_next(&lines, &line) && line.value.n > 0)
		n = login_secret_examine(c, s.word, key, line.value);
	buffer_fini(&text);
	return has_wrong_form(&s, n) || n.unreadable > 0 || atomic_load(&sealing.unreadable) > 0;
}

static void note_sealing_change(void *job, struct bytes key)
{
	static const char causes[] = LOGIN_KEYS_RECORD " " SEALING_RECORD " " SITE_RECORDS SITE_WALL_RECORD
						       " " SITE_RECORDS SITE_ID_RECORD;
	const struct config *c = sealing_job.config;

	if (key.n == 0 || config_words(c, "login_secret").n == 0)
		return;
	if (bytes_has_word(bytes_of(causes), key)) {
		request_sealing_pass(job);
	} else if (registry_rules_of(key)->secrets[0] != '\0') {
		struct registry_txn *t = registry_read();

		if (sealing_is_in_use(t) && record_needs_pass(c, t, key))
			request_sealing_pass(job);
		registry_end(&t);
	}
}

static void watch_sealed_records(struct runner_job *job)
{
	registry_watch("", note_sealing_change, job);
}

struct runner_job sealing_job = {
	.name = "sealing",
	.processes = RUNS_IN_LOGIN,
	.run = run_sealing,
	.start = watch_sealed_records,
	.reload = request_sealing_pass,
};

/* ---- the status ---- */

static void add_sealing_state(const struct config *c, struct registry_txn *t, struct buffer *to)
{
	const struct word_survey s = survey_words(c, t);
	const bool is_rotating = !bytes_equal(s.current, s.own_first);
	const bool is_converted = sealing_record(t) != NULL && !json_get_flag(sealing_record(t), "converting") &&
	                          atomic_load(&sealing.postponed) == 0 && !is_rotating;

	json_key(to, "sealing");
	buffer_add_u8(to, '{');
	json_key_bool(to, "decrypting", login_secret_is_abandoned(c, t));
	json_key_u64(to, "converted", is_converted ? registry_version(t, "", BYTES_LIT(SEALING_RECORD)) : 0);
	json_key_string(to, "waits_for", bytes_of(is_rotating ? s.dissenter : s.lacking));
	json_key_bool(to, "lacks_word", s.own_first.n == 0 || (s.current.n > 0 && login_secret_current(c, t).n == 0));
	json_key_u64(to, "unreadable", atomic_load(&sealing.unreadable));
	buffer_add_u8(to, '}');
}

void role_sealing_json(const struct config *c, struct buffer *to)
{
	struct registry_txn *t = registry_read();

	if (sealing_is_in_use(t))
		add_sealing_state(c, t, to);
	registry_end(&t);
}
