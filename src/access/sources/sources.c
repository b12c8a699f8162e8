/* sources.c - a question has three steps: the lookup, the account of the entry, and its INBOX. An asker that waits
 * repeats its questions on a timer, so no other thread ever calls into a loop.
 *
 * A cached entry may be older than the registry. It is therefore looked up again before it changes an account, or is
 * reported as a conflict. */
#include "sources.h"

#include <openssl/crypto.h>
#include <stdlib.h>

#include "account_login.h"
#include "alloc.h"
#include "arena.h"
#include "clock.h"
#include "domain.h"
#include "groups_problems.h"
#include "log.h"
#include "loop.h"
#include "map.h"
#include "names.h"
#include "on_demand.h"
#include "policy.h"
#include "registry.h"
#include "source_account.h"
#include "source_cache.h"
#include "source_presence.h"
#include "source_relay.h"
#include "source_update.h"
#include "sources_host.h"
#include "user_name.h"

#define SOURCE_MAX_PASSWORD 1024 /* bytes */
#define SOURCE_PATIENCE_MS 10000 /* in addition to the source's timeout */
#define OPTIONAL_UPDATE_MS 2000  /* how long a user who has an INBOX waits for the directory */
#define SOURCE_MAX_POLL_MS 100

static struct {
	struct sources_host host;
	const struct source_driver *driver;
	struct source_cache *cache; /* NULL: no source is used, or the login process asks it */
} the_source;

struct source_state {
	struct map progress; /* by source_cache_key() */
	struct map relayed;  /* source_relay.h */
	struct arena arena;
	struct timer *timer;
	uint64_t began_ns;
	uint64_t step_ms; /* when its latest lookup began */
};

/* Of one query. */
struct source_progress {
	struct source_lookup *lookup;
	struct source_update *update;
	uint64_t update_ms;
	bool awaits_inbox;
};

/* One call. */
struct asking {
	struct source_state *state;
	struct source_progress *progress;
	enum source_question question;
	struct source_query query;
	struct registry_txn *t;
	const struct source_entry *entry;
	const char *user; /* the result */
	struct fault *why;
};

static enum source_result end_with(struct asking *k, enum source_result result, const char *why)
{
	(void)fault_set(k->why, result == SOURCE_REFUSED ? FAULT_CLIENT : FAULT_TRANSIENT, "%s", why);
	return result;
}

static bool has_special_rights(struct bytes name)
{
	const struct config *c = the_source.host.config;

	return auth_is_privileged(c, name) || user_name_is_listed(c, "submitservers", name) ||
	       user_name_same(c, bytes_of(config_string(c, "postuser")), name);
}

/* Whether the file or the cluster has a password for NAME. ACCOUNT may be NULL. */
static bool has_own_login(struct registry_txn *t, struct bytes name, const struct account *account)
{
	struct users_key key;
	const bool is_in_file = users_lookup(the_source.host.users, name, &key);

	OPENSSL_cleanse(&key, sizeof(key));
	return is_in_file || (account != NULL && account_login_hash(t, account)[0] != '\0');
}

/* Report that an entry cannot have the account NAME. WHY is NULL when that has ended. */
static void set_conflict(struct bytes name, const struct fault *why)
{
	char *subject = must_printf("\taccount %.*s", BYTES_FMT(name));

	if (why == NULL) {
		groups_problem_clear(the_source.driver->title, bytes_of(subject));
	} else {
		log_event(LOG_WARNING, "source.account.conflict", LOG_BYTES("user", name), LOG_FAULT(why));
		groups_problem_set(the_source.driver->title, bytes_of(subject), why, false);
	}
	free(subject);
}

static void begin_query(struct asking *k, uint64_t since_ns)
{
	struct source_lookup *old = k->progress->lookup;

	k->progress->lookup = source_cache_get(the_source.cache, &k->query, since_ns);
	k->state->step_ms = clock_mono_ms();
	if (old != NULL)
		source_cache_release(the_source.cache, old);
}

/* If the entry is from before the asker began, this looks it up again. */
static bool renews_entry(struct asking *k)
{
	if (source_lookup_began_ns(k->progress->lookup) >= k->state->began_ns)
		return false;
	begin_query(k, k->state->began_ns);
	(void)end_with(k, SOURCE_WAITS, "the source has not answered in time");
	return true;
}

/* SOURCE_FOUND once the update has succeeded, or is not worth waiting for. */
static enum source_result update_account(struct asking *k, bool needs_inbox)
{
	const struct sources_host *h = &the_source.host;
	struct source_progress *p = k->progress;
	const struct fault *failure;

	if (p->update == NULL) {
		struct buffer server = { 0 };

		if (!registry_can_update())
			return needs_inbox ? end_with(k, SOURCE_UNAVAILABLE,
			                              "the account cannot be created while the directory is down")
			                   : SOURCE_FOUND;
		if (renews_entry(k))
			return SOURCE_WAITS;
		if (needs_inbox && !h->choose_server(h->arg, bytes_of(k->user), &server))
			return end_with(k, SOURCE_UNAVAILABLE, "no server is known for the new account");
		p->update = source_update_begin(h->config, the_source.driver->name, k->entry, buffer_bytes(&server));
		p->update_ms = clock_mono_ms();
		p->awaits_inbox = needs_inbox;
		buffer_fini(&server);
	}
	if (!source_update_has_ended(p->update, &failure))
		return needs_inbox || clock_mono_ms() < p->update_ms + OPTIONAL_UPDATE_MS
		               ? end_with(k, SOURCE_WAITS, "the directory has not recorded the account in time")
		               : SOURCE_FOUND;
	if (failure == NULL || (!needs_inbox && failure->kind == FAULT_TRANSIENT))
		return SOURCE_FOUND;
	(void)end_with(k, SOURCE_UNAVAILABLE, failure->what);
	if (failure->kind == FAULT_CLIENT) {
		k->why->kind = FAULT_OPERATOR;
		set_conflict(bytes_of(k->user), k->why);
	}
	return SOURCE_UNAVAILABLE;
}

/* ACCOUNT is NULL if the entry has none yet. */
static enum source_result prepare_account(struct asking *k, enum source_binding binding, const struct account *account)
{
	const struct sources_host *h = &the_source.host;
	struct source_progress *p = k->progress;
	enum source_inbox inbox = SOURCE_INBOX_EXISTS;
	enum source_result result = SOURCE_FOUND;
	bool needs_inbox = false;

	p->awaits_inbox = p->awaits_inbox || (account != NULL && account->state == ACCOUNT_NEW);
	if (account == NULL || account->state == ACCOUNT_EMPTY) {
		/* An INBOX may have no account: it is on a Cyrus backend, or has just been created by IMAP. */
		inbox = h->find_inbox(h->arg, bytes_of(k->user));
		needs_inbox = inbox == SOURCE_INBOX_MISSING;
	}
	/* The home server may learn of a new account before this copy of the registry does. */
	if (inbox == SOURCE_INBOX_RESERVED || (inbox == SOURCE_INBOX_UNKNOWN && p->awaits_inbox))
		return end_with(k, SOURCE_WAITS, "the home server has not created the INBOX yet");
	if (inbox == SOURCE_INBOX_UNKNOWN)
		return end_with(k, SOURCE_UNAVAILABLE, "it is not known now whether the user has an INBOX");
	if (needs_inbox || binding != BINDING_MADE || !source_account_is_current(account, k->entry))
		result = update_account(k, needs_inbox);
	if (result == SOURCE_FOUND && p->awaits_inbox &&
	    (account == NULL || account->state != ACCOUNT_ACTIVE ||
	     h->find_inbox(h->arg, bytes_of(k->user)) != SOURCE_INBOX_EXISTS))
		return end_with(k, SOURCE_WAITS, "the home server has not created the INBOX yet");
	return result;
}

/* False: it waits, because a cached entry may be from before its loss. */
static bool confirm_presence(struct asking *k, const struct account *account)
{
	if (source_presence_is_lost(account) && renews_entry(k))
		return false;
	source_presence_confirm(account, k->query.name);
	return true;
}

/* Set K->user from the entry, which is a user. */
static enum source_result find_account_of_entry(struct asking *k)
{
	const struct config *c = the_source.host.config;
	const bool is_login = k->question == SOURCE_LOGIN, is_kept = accounts_are_kept(k->t);
	const struct names names = names_of(c, bytes_of(k->entry->name), false);
	struct account found, *account = &found;
	const enum source_binding binding = source_account_find(k->t, c, the_source.driver->name, k->entry, account,
	                                                        k->why);

	if (binding == BINDING_NO_ACCOUNT)
		account = NULL;
	k->user = arena_str(&k->state->arena, bytes_of(account == NULL ? k->entry->name : account->name));
	if (has_special_rights(bytes_of(k->user)))
		return end_with(k, SOURCE_REFUSED, "the entry has the name of a privileged account");
	if (binding == BINDING_CONFLICT) {
		if (renews_entry(k))
			return SOURCE_WAITS;
		set_conflict(bytes_of(k->user), k->why);
		return is_login ? SOURCE_REFUSED : SOURCE_UNAVAILABLE;
	}
	if (has_own_login(k->t, bytes_of(k->user), account))
		return is_login ? end_with(k, SOURCE_REFUSED, "the entry has the name of a user with a local password")
		                : SOURCE_FOUND;
	if (account == NULL && !names_check_new_user(&names, bytes_of(k->user), k->why))
		return SOURCE_REFUSED;
	if (is_login && account != NULL && json_get_flag(account->record, "disabled"))
		return end_with(k, SOURCE_REFUSED, "the account is disabled");
	if (is_login && binding == BINDING_MADE && !confirm_presence(k, account))
		return SOURCE_WAITS;
	if (is_login && !domain_check_active(k->t, bytes_of(k->user), k->why))
		return SOURCE_REFUSED;
	return k->question == SOURCE_ADDRESS || !is_kept ? SOURCE_FOUND : prepare_account(k, binding, account);
}

static struct source_progress *progress_of(struct source_state *s, const struct source_query *q)
{
	struct buffer key = { 0 };
	struct source_progress *p;

	source_cache_key(the_source.cache, q, &key);
	p = map_get(&s->progress, buffer_bytes(&key));
	if (p == NULL) {
		p = arena_zalloc(&s->arena, sizeof(*p));
		(void)map_put(&s->progress, buffer_bytes(&key), p);
	}
	buffer_fini(&key);
	return p;
}

static enum source_result look_up_entry(struct asking *k)
{
	k->progress = progress_of(k->state, &k->query);
	if (k->progress->lookup == NULL)
		begin_query(k, 0);
	switch (source_lookup_result(k->progress->lookup, &k->entry, k->why)) {
	case LOOKUP_PENDING:
		return end_with(k, SOURCE_WAITS, "the source has not answered in time");
	case LOOKUP_FAILED:
		return SOURCE_UNAVAILABLE;
	case LOOKUP_DONE:
		break;
	}
	return source_entry_exists(k->entry) ? SOURCE_FOUND : SOURCE_NOT_FOUND;
}

static enum source_result answer_for_name(struct asking *k, bool checks_password)
{
	const struct config *c = the_source.host.config;
	const bool is_login = k->question == SOURCE_LOGIN;
	const struct bytes user = is_login ? user_name_short(c, k->query.name) : source_user_of(c, k->query.name);
	struct account named;
	const bool has_account = account_by_name(k->t, c, user, &named);
	const bool is_bound = has_account && source_account_is_bound(&named);
	enum source_result result;

	if (user.n > 0 && (has_special_rights(user) || has_own_login(k->t, user, has_account ? &named : NULL)))
		return SOURCE_NOT_FOUND;
	if (!registry_is_certain(k->t, REGISTRY_TO_READ))
		return end_with(k, SOURCE_UNAVAILABLE, "the accounts are not known here yet");
	if (checks_password && (k->query.password.n == 0 || k->query.password.n > SOURCE_MAX_PASSWORD))
		return end_with(k, SOURCE_REFUSED, "the password is empty or too long");
	result = look_up_entry(k);
	if (result == SOURCE_NOT_FOUND && is_bound)
		return end_with(k, SOURCE_REFUSED, "the source has no entry of this name any more");
	/* The source has never had this user, who may log in with a token or through saslauthd. */
	if (result == SOURCE_UNAVAILABLE && !checks_password && has_account && !is_bound &&
	    named.state != ACCOUNT_EMPTY)
		return SOURCE_NOT_FOUND;
	if (result != SOURCE_FOUND || k->entry->name == NULL || k->entry->only_forwards)
		return result;
	if (checks_password && !k->entry->is_password_right)
		return end_with(k, SOURCE_REFUSED, "wrong name or password");
	if (is_login && k->entry->is_disabled)
		return end_with(k, SOURCE_REFUSED, "the user is disabled in the source");
	return find_account_of_entry(k);
}

static void wake_asker(void *arg)
{
	struct source_asker *asker = arg;

	asker->wake(asker->arg);
}

static enum source_result wait_or_give_up(struct source_asker *asker)
{
	struct source_state *s = asker->state;
	const uint64_t waited_ms = (clock_mono_ns() - s->began_ns) / 1000000;
	const uint64_t pause_ms = 1 + (clock_mono_ms() - s->step_ms) / 4;

	if (waited_ms >=
	    config_number(the_source.host.config, the_source.driver->timeout_key) * 1000 + SOURCE_PATIENCE_MS)
		return SOURCE_UNAVAILABLE;
	if (s->timer == NULL)
		s->timer = timer_new(loop_current(), wake_asker, asker);
	timer_start(s->timer, pause_ms < SOURCE_MAX_POLL_MS ? pause_ms : SOURCE_MAX_POLL_MS, 0);
	return SOURCE_WAITS;
}

static bool has_domains(void)
{
	const char *key = the_source.driver->domain_key;

	return key != NULL && config_string(the_source.host.config, key) != NULL;
}

static struct source_state *state_of_asker(struct source_asker *asker)
{
	if (asker->state == NULL) {
		asker->state = must_calloc(1, sizeof(*asker->state));
		asker->state->began_ns = clock_mono_ns();
	}
	return asker->state;
}

/* SOURCE_RECIPIENT promises an INBOX, except for a user who has a local password. */
static bool lacks_promised_inbox(struct registry_txn *t, struct bytes user)
{
	const struct sources_host *h = &the_source.host;
	struct account a;

	return user.n > 0 && accounts_are_kept(t) && h->find_inbox(h->arg, user) != SOURCE_INBOX_EXISTS &&
	       !has_own_login(t, user, account_by_name(t, h->config, user, &a) ? &a : NULL);
}

/* The mail of users who were never in the source must not depend on the login process. */
static enum source_result ask_through_relay(struct source_asker *asker, enum source_question question,
                                            struct bytes name, struct source_answer *answer_r, struct fault *why)
{
	const struct bytes user = question == SOURCE_DOMAIN ? BYTES_NONE : source_user_of(the_source.host.config, name);
	struct registry_txn *t = registry_read();
	struct account a;
	const bool has_account = user.n > 0 && account_by_name(t, the_source.host.config, user, &a);
	enum source_result result = SOURCE_NOT_FOUND;

	if (user.n == 0 || !(has_special_rights(user) || has_own_login(t, user, has_account ? &a : NULL)))
		result = source_relay_ask(&state_of_asker(asker)->relayed, asker, question, name, answer_r, why);
	if (result == SOURCE_FOUND && question == SOURCE_RECIPIENT)
		answer_r->lacks_inbox = lacks_promised_inbox(t, bytes_of(answer_r->user));
	if (result == SOURCE_UNAVAILABLE && why->kind == FAULT_TRANSIENT && has_account &&
	    !source_account_is_bound(&a) && a.state != ACCOUNT_EMPTY)
		result = SOURCE_NOT_FOUND;
	registry_end(&t);
	return result;
}

static enum source_result ask_the_source(struct source_asker *asker, enum source_question question, struct bytes name,
                                         const struct bytes *password, struct source_answer *answer_r,
                                         struct fault *why)
{
	struct asking k = { .question = question, .user = "", .why = why };
	const uint64_t mark = on_demand_mark();
	struct buffer canonical = { 0 };
	enum source_result result;

	if (!sources_are_used() || name.n > SOURCE_MAX_NAME || (question == SOURCE_DOMAIN && !has_domains()))
		return SOURCE_NOT_FOUND;
	user_name_canonical(the_source.host.config, name, &canonical);
	if (login_channel_is_used()) {
		result = ask_through_relay(asker, question, buffer_bytes(&canonical), answer_r, why);
		buffer_fini(&canonical);
		return result;
	}
	k.state = state_of_asker(asker);
	k.query = (struct source_query){ question == SOURCE_LOGIN    ? SOURCE_ABOUT_USER
		                         : question == SOURCE_DOMAIN ? SOURCE_ABOUT_DOMAIN
		                                                     : SOURCE_ABOUT_ADDRESS,
		                         buffer_bytes(&canonical), password == NULL ? BYTES_NONE : *password };
	k.t = registry_read();
	result = question == SOURCE_DOMAIN ? look_up_entry(&k) : answer_for_name(&k, password != NULL);
	if (mark != on_demand_mark()) {
		result = end_with(&k, SOURCE_WAITS, ON_DEMAND_LATE_TEXT);
	} else if (registry_has_failed(k.t, why)) {
		why->kind = FAULT_TRANSIENT;
		result = SOURCE_UNAVAILABLE;
	}
	registry_end(&k.t);
	buffer_fini(&canonical);
	if (result == SOURCE_FOUND)
		*answer_r = (struct source_answer){ k.user, (const char *const *)k.entry->targets.at,
			                            k.entry->targets.count, false };
	return result == SOURCE_WAITS ? wait_or_give_up(asker) : result;
}

enum source_result sources_ask(struct source_asker *asker, enum source_question question, struct bytes name,
                               struct source_answer *answer_r, struct fault *why)
{
	return ask_the_source(asker, question, name, NULL, answer_r, why);
}

enum source_result sources_check_password(struct source_asker *asker, struct bytes name, struct bytes password,
                                          struct source_answer *answer_r, struct fault *why)
{
	return ask_the_source(asker, SOURCE_LOGIN, name, &password, answer_r, why);
}

/* SOURCE_FOUND if NAME finds the entry of A. Only an answer in the user's favour may come from the cache. */
static enum source_result find_own_entry(struct asking *k, const struct account *a, const char *name, bool is_fresh)
{
	enum source_result result;

	k->query = (struct source_query){ SOURCE_ABOUT_USER, bytes_of(name), BYTES_NONE };
	result = look_up_entry(k);
	if (result == SOURCE_WAITS || result == SOURCE_UNAVAILABLE)
		return result;
	if (!bytes_equal_str(bytes_of(k->entry->key), json_get_text(a->record, "source_key")))
		result = SOURCE_NOT_FOUND;
	return (is_fresh || result != SOURCE_FOUND || k->entry->is_disabled) && renews_entry(k) ? SOURCE_WAITS : result;
}

static enum source_standing recheck_bound_account(struct asking *k, const struct account *a, bool is_fresh)
{
	const char *login = source_presence_login(a), *renamed = source_account_entry_name(a);
	enum source_result result = login[0] != '\0' ? find_own_entry(k, a, login, is_fresh) : SOURCE_NOT_FOUND;

	if (result == SOURCE_NOT_FOUND)
		result = find_own_entry(k, a, renamed[0] != '\0' ? renamed : a->name, is_fresh);
	if (result == SOURCE_WAITS)
		return STANDING_WAITS;
	if (result == SOURCE_UNAVAILABLE)
		return source_presence_is_lost(a) ? STANDING_LOST : STANDING_GOOD;
	if (result == SOURCE_FOUND && !k->entry->is_disabled)
		return confirm_presence(k, a) ? STANDING_GOOD : STANDING_WAITS;
	if (result == SOURCE_NOT_FOUND && login[0] == '\0')
		return STANDING_NEVER_FOUND;
	source_presence_end(a, result == SOURCE_FOUND ? k->entry : NULL);
	return STANDING_LOST;
}

enum source_standing sources_recheck(struct source_asker *asker, struct bytes user, bool is_fresh)
{
	const uint64_t mark = on_demand_mark();
	enum source_standing standing = STANDING_GOOD;
	struct fault why;
	struct asking k = { .question = SOURCE_LOGIN, .why = &why };
	struct account a;

	if (!sources_are_used() || has_special_rights(user))
		return STANDING_GOOD;
	k.state = state_of_asker(asker);
	k.t = registry_read();
	if (account_by_name(k.t, the_source.host.config, user, &a) &&
	    bytes_equal_str(json_get_bytes(a.record, "source"), the_source.driver->name) &&
	    !has_own_login(k.t, user, &a) && mark == on_demand_mark() && registry_is_certain(k.t, REGISTRY_TO_REFUSE))
		standing = login_channel_is_used() ? source_relay_recheck(&k.state->relayed, asker, user, is_fresh)
		                                   : recheck_bound_account(&k, &a, is_fresh);
	registry_end(&k.t);
	if (login_channel_is_used())
		return standing;
	return standing == STANDING_WAITS && wait_or_give_up(asker) != SOURCE_WAITS ? STANDING_GOOD : standing;
}

void sources_end(struct source_asker *asker)
{
	struct source_state *s = asker->state;

	if (s == NULL)
		return;
	asker->state = NULL;
	MAP_EACH (entry, &s->progress) {
		struct source_progress *p = entry.value;

		source_cache_release(the_source.cache, p->lookup);
		source_update_release(&p->update);
	}
	map_fini(&s->progress);
	source_relay_end(&s->relayed);
	timer_free(&s->timer);
	arena_fini(&s->arena);
	free(s);
}

bool sources_are_used(void)
{
	return the_source.cache != NULL || (the_source.driver != NULL && login_channel_is_used());
}

/* A rename or a deletion releases the name. */
static void on_name_changed(void *arg, struct bytes name)
{
	(void)arg;
	set_conflict(name, NULL);
}

/* `roost user rebind` removes the binding. */
static void on_account_changed(void *arg, struct bytes id)
{
	struct registry_txn *t = registry_read();
	struct account a;

	(void)arg;
	if (id.n > 0 && account_by_id(t, id, &a) && !source_account_is_bound(&a))
		set_conflict(bytes_of(a.name), NULL);
	registry_end(&t);
}

bool sources_open(const struct sources_host *host, struct fault *why)
{
	the_source.host = *host;
	the_source.driver = source_driver_of(host->config);
	if (!source_check_config(host->config, why))
		return false;
	if (the_source.driver == NULL || login_channel_is_used())
		return true;
	registry_watch(NAME_RECORDS, on_name_changed, NULL);
	registry_watch(ACCOUNT_RECORDS, on_account_changed, NULL);
	the_source.cache = source_cache_open(host->config, why);
	return the_source.cache != NULL;
}

void sources_close(void)
{
	source_cache_close(&the_source.cache);
}
