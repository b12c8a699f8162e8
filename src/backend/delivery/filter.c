/* filter.c - a run, and the answers to what scripts ask. */
#include <assert.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "account_login.h"
#include "clock.h"
#include "filter_event.h"
#include "filter_private.h"
#include "lists.h"
#include "message_identity.h"
#include "muted_account.h"
#include "outbox.h"
#include "outbox_file.h"
#include "pool.h"
#include "scripts.h"
#include "server_entries.h"
#include "sieve_records.h"
#include "spam.h"
#include "subaddress.h"
#include "suspect.h"
#include "user_rules.h"
#include "version.h"

#define STEPS_ON_A_LOOP 50000 /* half a millisecond */

struct bytes filter_hex(struct arena *a, struct bytes bytes)
{
	char *to = arena_alloc(a, 2 * bytes.n + 1);

	bytes_write_hex(to, bytes);
	return bytes_of(to);
}

struct bytes filter_random_id(struct arena *a)
{
	uint8_t id[16];
	ssize_t n = getrandom(id, sizeof(id), 0);

	assert(n == (ssize_t)sizeof(id)); /* so few come complete (getrandom(2)) */
	return filter_hex(a, bytes_make(id, sizeof(id)));
}

static bool host_has_mailbox(void *arg, const struct sieve_mailbox *wanted)
{
	struct filter *f = arg;
	struct filter_mailbox m;

	if (!filter_find(f, wanted, &m))
		return false;
	/* This run has to decide as the one that has asked for it. */
	for (const struct absent_mailbox *a = f->absent; a != NULL; a = a->next) {
		if (a->state == ABSENT_CREATED && bytes_equal(a->name, m.name))
			return false;
	}
	return true;
}

/* A value is copied once, however often the script tests it. */
static bool site_metadata_value(struct filter *f, struct bytes name, struct bytes *value_r)
{
	struct bytes *known = map_get(&f->site_values, name);
	struct buffer scratch = { 0 };

	if (known == NULL) {
		const struct bytes value = server_entries_value(f->site, name, &scratch);

		known = arena_zalloc(&f->scratch, sizeof(*known));
		*known = value.n > 0 ? arena_copy(&f->scratch, value) : value;
		(void)map_put(&f->site_values, name, known);
		buffer_fini(&scratch);
	}
	*value_r = *known;
	return known->p != NULL;
}

static bool host_metadata(void *arg, struct bytes mailbox, struct bytes name, struct bytes *value_r)
{
	struct filter *f = arg;
	uint8_t lower[ATTRIBUTE_NAME_MAX] = { 0 };
	struct attribute of = { .name = bytes_make(lower, name.n) };
	struct filter_mailbox m = { .id = 0 };

	if (name.n > sizeof(lower))
		return false;
	bytes_lower(lower, name);
	if (bytes_starts(of.name, BYTES_LIT("/private/")))
		of.user = f->user;
	else if (!bytes_starts(of.name, BYTES_LIT("/shared/")))
		return false;
	if (mailbox.n == 0 && f->site == NULL)
		f->site = server_entries_open(f->backend->cfg, f->user, &f->scratch);
	if (mailbox.n == 0 && f->site != NULL)
		return site_metadata_value(f, of.name, value_r);
	if (mailbox.n > 0 &&
	    (!filter_find_named(f, mailbox, &m) || m.id == 0 || !access_grants(MAY_LIST_AND_READ, m.rights)))
		return false;
	return store_view_attribute(f->view, m.id, &of, value_r, NULL) == STORE_OK;
}

/* Compiling can take long, so it is left to the pool. */
static bool *compile_deferral(struct filter *f)
{
	return f->may_block ? NULL : &f->wants_pool;
}

static const struct sieve_script *host_script(void *arg, struct bytes name, bool is_global, struct fault *why)
{
	struct filter *f = arg;

	return scripts_find_or_defer(f->backend, f->view, is_global ? 0 : f->inbox, name, compile_deferral(f),
	                             &f->scratch, why);
}

bool filter_remembers(struct filter *f, struct bytes key)
{
	const struct attribute of = { .user = BYTES_LIT(MEMORY_USER), .name = key };
	struct bytes value;

	return store_view_attribute(f->view, f->inbox, &of, &value, NULL) == STORE_OK &&
	       memory_holds(value, f->input.now);
}

static bool host_remembers(void *arg, const uint8_t key[SIEVE_KEY_SIZE])
{
	struct filter *f = arg;

	return filter_remembers(f, filter_hex(&f->scratch, bytes_make(key, SIEVE_KEY_SIZE)));
}

/* A large book is read in turns, between which other users get the thread. Each turn is twice as long as the last, so
 * the script comes to an end even if the cache loses its progress. */
static bool list_address_book(struct filter *f, struct bytes name, struct sieve_members *members_r, struct fault *why)
{
	struct book_list_request q = { .view = f->view,
		                       .root = folder_of_user(f->user).n > 0 ? BYTES_NONE : f->decision.inbox,
		                       .arena = &f->scratch,
		                       .until_ns = clock_mono_ns() + ((uint64_t)POOL_SLICE_NS << f->book_turns) };
	const bool is_found = lists_book_members(f->backend, &q, name, members_r, why);

	f->book_turns += q.is_unfinished;
	f->wants_pool = q.is_unfinished;
	return is_found;
}

static bool host_list(void *arg, struct bytes name, struct sieve_members *members_r, struct fault *why)
{
	struct filter *f = arg;

	f->wants_pool = f->wants_pool || !f->may_block;
	if (f->wants_pool)
		return false;
	/* A configured list hides an address book of the same name. */
	return lists_members(f->backend, f->user, name, &f->scratch, &members_r->text, why) ||
	       (why->kind == FAULT_NONE && list_address_book(f, name, members_r, why));
}

static bool host_environment(void *arg, struct bytes name, struct bytes *value_r)
{
	const struct filter *f = arg;
	const struct bytes address = f->input.address;
	const struct {
		const char *name;
		struct bytes value;
	} items[] = {
		{ "domain", bytes_from(address, bytes_rfind(address, '@') + 1) },
		{ "host", bytes_of(f->backend->server) },
		{ "location", BYTES_LIT("MDA") },
		{ "name", BYTES_LIT("Roost") },
		{ "phase", BYTES_LIT("during") },
		{ "version", bytes_of(roost_version) },
	};

	if (filter_event_environment(arg, name, value_r))
		return true;
	for (size_t i = 0; i < sizeof(items) / sizeof(items[0]); i++) {
		if (bytes_equal_nocase_str(name, items[i].name)) {
			*value_r = items[i].value;
			return true;
		}
	}
	return false;
}

static const struct sieve_host backend_host = {
	.has_mailbox = host_has_mailbox,
	.metadata = host_metadata,
	.script = host_script,
	.remembers = host_remembers,
	.list = host_list,
	.environment = host_environment,
	.forbids_sender = filter_forbids_sender,
	.wants_closing = filter_wants_rules,
};

/* A user without a domain has that of the envelope, else the default one, else the server's name. A folder's address is
 * the recipient. */
static struct bytes address_of_user(struct filter *f)
{
	const struct bytes user = folder_of_user(f->user).n > 0 ? f->input.recipient : f->user;
	const struct bytes target = f->target.n > 0 ? f->target : f->input.recipient;
	struct bytes domain = bytes_from(target, bytes_rfind(target, '@') + 1);

	if (bytes_find(user, '@') < user.n)
		return user;
	if (domain.n == 0)
		domain = bytes_of(config_string(f->backend->cfg, "defaultdomain"));
	if (domain.n == 0)
		domain = bytes_of(f->backend->server);
	return bytes_of(arena_printf(&f->arena, "%.*s@%.*s", BYTES_FMT(user), BYTES_FMT(domain)));
}

/* RFC 6785 section 3.4 asks for the owner's address. The server's name is not a mail domain, and an MTA may refuse
 * such a sender, so an owner without a domain gets the null sender. */
static struct bytes sender_at_event(const struct filter *f)
{
	const struct bytes owner = folder_of_user(f->user).n > 0 ? f->input.recipient : f->user;

	return bytes_find(owner, '@') < owner.n || bytes_of(config_string(f->backend->cfg, "defaultdomain")).n > 0
	               ? f->input.address
	               : BYTES_LIT("");
}

static void complete_input(struct filter *f)
{
	struct sieve_options *options = arena_alloc(&f->arena, sizeof(*options));
	const struct bytes id = filter_random_id(&f->arena);
	const time_t now = (time_t)f->input.now;
	struct tm local;

	*options = *scripts_options(f->backend);
	options->is_size_ignored = !f->may_block;
	if (!f->may_block && options->max_steps > STEPS_ON_A_LOOP)
		options->max_steps = STEPS_ON_A_LOOP;
	f->input.options = options;
	f->input.host = &backend_host;
	f->input.arg = f;
	f->input.address = address_of_user(f);
	f->input.delimiters = bytes_of(config_string(f->backend->cfg, "recipient_delimiter"));
	/* The frontend has found the name. The target of a folder has the folder's name in place of the detail. */
	if (folder_of_user(f->user).n == 0)
		f->input.recipient_name = subaddress_name_before_detail_of(f->input.recipient, f->target);
	f->input.recipient_fields = BYTES_LIT(RECIPIENT_FIELDS);
	/* sieve_after would not have seen a message that the user's script had filed. */
	f->input.last_may_not_discard = f->failures[SCRIPT_OWN] != NULL;
	if (f->event != NULL)
		f->input.sender = sender_at_event(f);
	f->input.unique = bytes_of(arena_printf(&f->arena, "%.*s@%s", BYTES_FMT(id), f->backend->server));
	f->input.zone = localtime_r(&now, &local) == NULL ? 0 : (int)(local.tm_gmtoff / 60);
}

static bool find_own_mailboxes(struct filter *f)
{
	struct buffer name = { 0 };
	struct mailbox inbox;

	buffer_add(&name, folder_of_user(f->user));
	if (name.n == 0)
		names_inbox(&f->as.names, f->user, &name);
	f->decision.inbox = arena_adopt(&f->arena, &name);
	if (store_view_mailbox(f->view, f->decision.inbox, &inbox, &f->why) != STORE_OK)
		return fault_set(&f->why, FAULT_TRANSIENT, "the INBOX cannot be found");
	f->inbox = inbox.id;
	f->uidvalidity = inbox.uidvalidity;
	if (!bytes_equal(f->keeps_in, f->decision.inbox) &&
	    store_view_partition(f->view, f->keeps_in) != partition_of(inbox.id))
		f->marked = f->decision.inbox;
	return true;
}

bool filter_folder_script(struct backend *b, struct store_view *v, mailbox_id_t folder, struct bytes *name_r)
{
	const struct attribute of = { .name = BYTES_LIT(METADATA_FOLDER_SCRIPT) };

	return store_set_level(b->stores) >= STORE_LEVEL_FOLDER_SCRIPTS &&
	       store_view_attribute(v, folder, &of, name_r, NULL) == STORE_OK && name_r->n > 0;
}

/* As scripts_for_delivery(). The operator's files are for users only. */
static bool find_folder_script(struct filter *f, const struct sieve_script *scripts_r[SCRIPTS_AT_DELIVERY])
{
	struct bytes name;

	scripts_r[SCRIPT_BEFORE] = scripts_r[SCRIPT_OWN] = scripts_r[SCRIPT_AFTER] = NULL;
	if (!filter_folder_script(f->backend, f->view, f->inbox, &name))
		return true;
	scripts_r[SCRIPT_OWN] = scripts_find_or_defer(f->backend, f->view, 0, name, compile_deferral(f), &f->scratch,
	                                              &f->why);
	if (scripts_r[SCRIPT_OWN] == NULL && f->why.kind == FAULT_NONE)
		(void)fault_set(&f->why, FAULT_OPERATOR, "the global script \"%.*s\" is missing", BYTES_FMT(name));
	return scripts_r[SCRIPT_OWN] != NULL;
}

/* sieve_after would see spam only after filing it has failed, and might send it on. */
static bool find_spam_script(struct filter *f, const struct sieve_script *scripts_r[SCRIPTS_AT_DELIVERY])
{
	const char *key;

	scripts_r[SCRIPT_BEFORE] = folder_of_user(f->user).n > 0 ? NULL
	                                                         : scripts_of_operator(f->backend, SCRIPT_BEFORE, &key);
	scripts_r[SCRIPT_OWN] = spam_script(f->backend->cfg, f->user, &f->scratch, &f->why);
	scripts_r[SCRIPT_AFTER] = NULL;
	return scripts_r[SCRIPT_OWN] != NULL;
}

static bool find_filter_scripts(struct filter *f, const struct sieve_script *scripts_r[SCRIPTS_AT_DELIVERY])
{
	const bool has_own = f->is_spam ? find_spam_script(f, scripts_r)
	                     : folder_of_user(f->user).n > 0
	                             ? find_folder_script(f, scripts_r)
	                             : scripts_for_delivery(f->backend, f->view, f->inbox, compile_deferral(f),
	                                                    &f->scratch, scripts_r, &f->why);

	for (size_t i = 0; i < SCRIPTS_AT_DELIVERY; i++) {
		if (f->failures[i] != NULL)
			scripts_r[i] = NULL;
		f->has_run[i] = scripts_r[i] != NULL;
	}
	if (has_own || f->failures[SCRIPT_OWN] != NULL)
		return true;
	f->failed_script = SCRIPT_OWN;
	return false;
}

/* After a failure the user's INBOX gets the message with the keyword, even if forwarding keeps no copies. */
static bool find_rules(struct filter *f)
{
	const struct rules_owner owner = { f->user, f->view, f->inbox };
	const bool must_keep = f->failures[SCRIPT_OWN] != NULL || f->failures[SCRIPT_AFTER] != NULL;
	struct rules_script rules;

	if (f->event != NULL || f->is_spam || folder_of_user(f->user).n > 0 || f->failures[SCRIPT_RULES] != NULL)
		return true;
	if (!user_rules_script(f->backend, &owner, (uint64_t)f->input.now, must_keep, &f->scratch, &rules, &f->why)) {
		f->failed_script = SCRIPT_RULES;
		return false;
	}
	f->input.closing = rules.script;
	f->approval = rules.approval;
	f->has_run[SCRIPT_RULES] = rules.script != NULL;
	return true;
}

/* The script of a disabled account still files mail. That of a locked account may be an intruder's, and does not run.
 */
static void restrict_if_muted(struct filter *f, const struct sieve_script *scripts[SCRIPTS_AT_DELIVERY])
{
	if (scripts[SCRIPT_OWN] == NULL || (f->event != NULL && f->event->is_global) ||
	    !account_is_muted(f->backend->cfg, f->user, NULL))
		return;
	f->input.muted_scripts = 1u << SCRIPT_OWN;
	if (account_name_withholds(f->backend->cfg, f->user, INT64_MAX)) {
		scripts[SCRIPT_OWN] = NULL;
		f->has_run[SCRIPT_OWN] = false;
	}
}

/* A crash may be due to the message or to the scripts, so they are first left out for this message only. The message
 * of a delivery has a new Received field at each attempt, and is therefore named by that delivery's key. */
static bool run_unless_left_out(struct filter *f, const struct sieve_script *const *scripts,
                                enum sieve_outcome *outcome_r)
{
	const enum suspect_waits waits = f->may_block ? WAITS_FOR_ANYTHING : WAITS_FOR_LOCKS;
	struct suspect always = { .key = SUSPECT_SCRIPT,
		                  .kind = SUSPECT_SCRIPT,
		                  .size = f->input.message.n,
		                  .user = f->user },
		       once;
	struct suspect_scope outer, inner;

	for (size_t i = 0; i < SCRIPTS_AT_DELIVERY; i++)
		always.key = suspect_hash(always.key + (scripts[i] != NULL ? sieve_script_hash(scripts[i]) : 0),
		                          f->user);
	once = always;
	once.what = BYTES_LIT("run on one message");
	once.key = f->delivery != NULL ? suspect_hash(always.key + suspect_current().key, f->user)
	                               : suspect_hash(always.key, f->input.message);
	if (suspect_is_left_out(always.key) || suspect_is_left_out(once.key))
		return fault_set(&f->why, FAULT_OPERATOR, "the script " SUSPECT_REFUSAL);
	suspect_enter(&outer, &always, waits);
	suspect_enter(&inner, &once, waits);
	*outcome_r = sieve_run(scripts, SCRIPTS_AT_DELIVERY, &f->input, &f->scratch, &f->result, &f->why);
	suspect_leave(&inner);
	suspect_leave(&outer);
	return true;
}

static bool run_scripts(struct filter *f)
{
	const struct sieve_script *scripts[SCRIPTS_AT_DELIVERY];
	enum sieve_outcome outcome = SIEVE_DONE;

	if (!find_own_mailboxes(f) || !find_rules(f) ||
	    !(f->event != NULL ? filter_event_scripts(f, scripts) : find_filter_scripts(f, scripts)))
		return false;
	if (!f->is_spam)
		restrict_if_muted(f, scripts);
	complete_input(f);
	if (!run_unless_left_out(f, scripts, &outcome))
		return false;
	if (outcome != SIEVE_DONE)
		f->failed_script = f->result.failed_script;
	else if (f->event != NULL)
		filter_event_take_keep(f);
	f->wants_pool = f->wants_pool || (outcome == SIEVE_OUT_OF_STEPS && !f->may_block);
	/* What was decided on a guess must not make mailboxes. */
	return outcome == SIEVE_DONE && !f->wants_pool && filter_wanted(f) == NULL && filter_plan(f);
}

/* Without sieve_before nothing runs: the other scripts may count on it to hold back spam. */
bool filter_leave_out(struct filter *f, size_t script)
{
	if (script == SCRIPT_UNKNOWN)
		script = f->has_run[SCRIPT_OWN]      ? SCRIPT_OWN
		         : f->has_run[SCRIPT_AFTER]  ? SCRIPT_AFTER
		         : f->has_run[SCRIPT_BEFORE] ? SCRIPT_BEFORE
		         : f->has_run[SCRIPT_RULES]  ? SCRIPT_RULES
		                                     : SCRIPT_OWN;
	f->failures[script] = arena_str(f->kept, bytes_of(f->why.what));
	f->has_run[script] = false;
	return script != SCRIPT_BEFORE &&
	       (f->has_run[SCRIPT_BEFORE] || f->has_run[SCRIPT_OWN] || f->has_run[SCRIPT_AFTER] ||
	        f->has_run[SCRIPT_RULES] || script == SCRIPT_RULES);
}

/* False: there is no view. The run must be ended in either case. */
static bool begin_filter_run(struct filter *f, bool may_block)
{
	arena_fini(&f->arena);
	f->decision = (struct append_decision){ .is_spam = f->is_spam };
	f->marked = f->keeps_in;
	f->input.closing = NULL;
	f->input.muted_scripts = 0;
	f->header = f->rejection = f->refused_sender = BYTES_NONE;
	memset(f->sent_counts, 0, sizeof(f->sent_counts));
	f->failed_script = SCRIPT_UNKNOWN;
	f->lacks_groups = f->has_notice = false;
	f->may_block = may_block;
	f->wants_pool = false;
	f->searched = f->logged_count = f->suppressed_count = 0;
	f->as = outbox_file_user(f->backend, f->user);
	f->view = backend_view(f->backend, &f->why);
	return f->view != NULL;
}

static void end_filter_run(struct filter *f)
{
	store_view_close(&f->view);
	f->site = NULL;
	map_fini(&f->site_values);
	arena_fini(&f->scratch);
}

static enum filter_outcome outcome_of_run(const struct filter *f, bool is_decided)
{
	if (f->wants_pool)
		return FILTER_WANTS_POOL;
	if (filter_wanted(f) != NULL)
		return FILTER_WANTS_MAILBOX;
	return is_decided ? FILTER_DECIDED : FILTER_FAILED;
}

enum filter_outcome filter_run(struct filter *f, bool may_block)
{
	bool is_decided = begin_filter_run(f, may_block) && run_scripts(f);

	end_filter_run(f);
	if (!filter_may_search(f)) {
		f->wants_pool = !may_block;
		f->failed_script = SCRIPT_UNKNOWN;
		is_decided = fault_set(&f->why, FAULT_LIMIT, "the script searches too many mailboxes");
	}
	return outcome_of_run(f, is_decided);
}

static bool forecast_active_script(struct filter *f, const struct sieve_forecast *forecast)
{
	enum store_result result;
	struct bytes name;

	if (!find_own_mailboxes(f))
		return false;
	result = scripts_active(f->view, f->inbox, &name, &f->why);
	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX;
	complete_input(f);
	sieve_forecast(forecast, name);
	return true;
}

enum filter_outcome filter_forecast(struct filter *f, void (*found)(void *arg, const char *text), void *arg)
{
	const struct config *config = f->backend->cfg;
	const struct sieve_forecast forecast = { .input = &f->input,
		                                 .try_filing = filter_try_filing,
		                                 .creates_mailboxes = config_switch(config, "anysievefolder"),
		                                 .has_mta = outbox_has_mta(config),
		                                 .allows_forwarding = config_switch(config, "user_forwarding"),
		                                 .found = found,
		                                 .found_arg = arg };
	const bool is_decided = begin_filter_run(f, true) && forecast_active_script(f, &forecast);

	end_filter_run(f);
	return outcome_of_run(f, is_decided);
}
