/* login_guess.c - decides which limits apply to an attempt. Users' addresses are in the registry (known_addresses.h),
 * and in the cache of passwords, which also serves names without an account and outages of the directory. */
#include "login_guess.h"

#include <stdlib.h>
#include <string.h>

#include "account_login.h"
#include "app_password.h"
#include "audit_event.h"
#include "backend_wall.h"
#include "clock.h"
#include "guess_table.h"
#include "known_addresses.h"
#include "log.h"
#include "login_cache.h"
#include "login_cluster.h"
#include "login_counts.h"
#include "login_device.h"
#include "login_private.h"
#include "login_turn.h"
#include "net_address.h"
#include "password_hash.h"
#include "policy.h"
#include "registry.h"
#include "secret_digest.h"
#include "separation.h"
#include "user_name.h"

#define GUESS_CEILING_FACTOR 20
#define VISIT_PERIOD_MS (30ull * 24 * 3600 * 1000) /* an address stays known in this period and the next */

static struct bytes client_address(const struct login *l)
{
	return bytes_make(l->address.bytes, l->address.n);
}

static uint64_t hash_with_number(const struct login *l, uint64_t number, struct bytes text)
{
	uint8_t digest[SECRET_DIGEST_SIZE];

	secret_digest(l->service->secret, bytes_make(&number, sizeof(number)), text, digest);
	memcpy(&number, digest, sizeof(number));
	return number;
}

/* Guesses at a public port must not delay the cluster's own connections, the MTA's, or those of webmail that acts for
 * its users. All public ports have mailboxes. */
static bool is_internal_login(const struct login *l, struct bytes name)
{
	const struct config *c = l->service->config;

	if (l->is_from_webmail)
		return auth_is_proxy(c, name) && !user_name_same(c, name, sasl_server_authzid(l->sasl));
	return (l->class->daemons != LOGIN_NO_DAEMONS || !l->class->has_mailboxes) &&
	       login_is_privileged(l->service, name);
}

/* Commands and the API's workers also log in at the frontends' public ports. A guesser gains nothing from such
 * attempts: they cannot match a short password, and a random one is out of reach. That holds only for users_file,
 * because other sources may truncate passwords. */
static bool is_generated_operator_password(const struct login *l, struct bytes password)
{
	const struct bytes name = sasl_server_authcid(l->sasl);
	struct users_key key;
	const bool is_generated = password_looks_generated(password) && !login_cluster_applies(l, name) &&
	                          users_lookup(l->service->users, name, &key);

	explicit_bzero(&key, sizeof(key));
	return is_generated;
}

/* False: this client's guesses are not counted. */
static bool describe_guess(const struct login *l, struct bytes name, struct guess *g)
{
	const struct login_service *s = l->service;

	if (l->address.n == 0 || s->guesses == NULL || login_is_repeated(l))
		return false;
	*g = (struct guess){ .limit = config_number(s->config, "login_account_failures"), .now_ms = clock_mono_ms() };
	if (g->limit == 0 || throttle_is_trusted(s->throttle, &l->address, g->now_ms) || is_internal_login(l, name))
		return false;
	g->name = guess_name_digest(s->config, name);
	g->elsewhere = guess_counts_elsewhere(g->name);
	return true;
}

/* A network is an IPv4 /24 or an IPv6 /48. */
static void describe_origin(const struct login *l, struct guess *g)
{
	g->network = hash_with_number(l, g->name, bytes_sub(client_address(l), 0, l->address.n * 3 / 4));
	g->what = l->what != 0 ? hash_with_number(l, l->what, client_address(l)) : 0;
}

/* It takes the place of a hash in the cache, and differs from all hashes because it contains NUL. */
struct visit {
	uint64_t name, period;
};

static struct visit visit_of(const struct login *l, struct bytes name)
{
	return (struct visit){ guess_name_digest(l->service->config, name), clock_mono_ms() / VISIT_PERIOD_MS };
}

static bool has_visited(const struct login *l, struct visit v, uint64_t periods_ago)
{
	v.period -= periods_ago;
	return login_cache_has(l->service->cache, bytes_make(&v, sizeof(v)), client_address(l));
}

static bool find_guessed_account(const struct login *l, struct bytes name, struct registry_txn *t, struct account *a)
{
	return login_cluster_applies(l, name) && login_account_find(t, l->service->config, name, a);
}

static bool is_known_at_address(const struct login *l, struct bytes name)
{
	struct registry_txn *t;
	struct account a;
	struct visit v;
	bool is_known;

	if (l->address.n == 0 || l->service->cache == NULL)
		return false;
	v = visit_of(l, name);
	if (has_visited(l, v, 0) || has_visited(l, v, 1))
		return true;
	t = registry_read();
	is_known = find_guessed_account(l, name, t, &a) && known_address_has(t, &a, client_address(l));
	registry_end(&t);
	return is_known;
}

static void make_address_known(const struct login *l, struct bytes name)
{
	struct registry_txn *t;
	struct account a;
	struct visit v;

	if (l->address.n == 0 || l->service->cache == NULL || l->proof.is_ticket || login_is_repeated(l) ||
	    (l->is_from_webmail && is_internal_login(l, name)))
		return;
	v = visit_of(l, name);
	login_cache_add(l->service->cache, bytes_make(&v, sizeof(v)), client_address(l));
	t = login_begin_reading(l);
	if (!backend_wall_restricts(t, l->service->config) && find_guessed_account(l, name, t, &a))
		known_address_add(t, &a, client_address(l));
	(void)login_end_reading(l, t, NULL);
}

static bool is_valid_app_password(struct login *l, struct bytes password)
{
	struct buffer hash = { 0 };
	const bool is_valid = password.n == APP_PASSWORD_LENGTH &&
	                      login_cluster_find(l, sasl_server_authcid(l->sasl), password, &hash, NULL) &&
	                      l->proof.app_password[0] != '\0';

	login_wipe(&hash);
	return is_valid;
}

static void report_pacing(const struct login *l, const struct guess *g)
{
	const struct bytes name = sasl_server_authcid(l->sasl), peer = bytes_of(login_peer(l));

	log_event(LOG_WARNING, "login.account.slowed", LOG_STR("protocol", l->class->protocol),
	          LOG_BYTES("address", net_address_host(peer)), LOG_BYTES("user", name),
	          LOG_U64("login_account_failures", g->limit));
	audit_event(&(struct audit_event){ .operation = "slowLogins",
	                                   .summary = "Slow an account's logins after many wrong passwords",
	                                   .caller = name,
	                                   .user = name,
	                                   .address = peer,
	                                   .protocol = bytes_of(l->class->protocol),
	                                   .is_failed_login = true });
}

static bool admit_by_origin(struct login *l, struct bytes password, uint64_t *wait_ms_r)
{
	struct guess_table *table = l->service->guesses;
	struct guess_turn turn;
	struct guess g;

	if (l->is_guess || login_turn_is_of_known_user(l) || !describe_guess(l, sasl_server_authcid(l->sasl), &g) ||
	    is_generated_operator_password(l, password))
		return true;
	describe_origin(l, &g);
	turn = guess_table_add(table, &g);
	if (turn.begins_pacing)
		report_pacing(l, &g);
	l->is_guess = true;
	l->is_counted_guess = turn.is_counted;
	*wait_ms_r = turn.wait_ms;
	return !turn.is_refused;
}

/* A broken frontend can claim any address. A login process therefore also counts all wrong passwords for a name against
 * a higher limit. Attempts from exempt addresses have a count of their own, so strangers cannot slow the owner. */
static struct guess guess_for_ceiling(const struct login *l)
{
	const struct config *c = l->service->config;

	return (struct guess){ .name = guess_name_digest(c, sasl_server_authcid(l->sasl)) + l->is_guess,
		               .what = l->what,
		               .limit = GUESS_CEILING_FACTOR * config_number(c, "login_account_failures"),
		               .now_ms = clock_mono_ms() };
}

/* Such a frontend can also connect to the other daemons, from an address that they trust. */
static bool has_guess_ceiling(const struct login *l)
{
	const struct config *c = l->service->config;
	const struct bytes name = sasl_server_authcid(l->sasl);

	return is_login_process(c) || (config_words(c, "frontend_accounts").n > 0 &&
	                               (auth_is_any_admin(c, name) || !login_is_privileged(l->service, name)));
}

static bool admit_below_ceiling(struct login *l, struct bytes password, uint64_t *wait_ms)
{
	const struct guess g = guess_for_ceiling(l);
	struct guess_turn turn;

	if (g.limit == 0 || is_generated_operator_password(l, password))
		return true;
	turn = guess_table_add(l->service->all_guesses, &g);
	if (turn.begins_pacing)
		report_pacing(l, &g);
	l->has_passed_ceiling = true;
	l->counts_for_ceiling = turn.is_counted;
	*wait_ms = turn.wait_ms > *wait_ms ? turn.wait_ms : *wait_ms;
	return !turn.is_refused;
}

/* The limit that refuses the attempt, or NULL. A frontend's claim that the connection has proved this password does not
 * lift the ceiling. */
static const char *refusing_limit(struct login *l, struct bytes password, uint64_t *wait_ms_r)
{
	if (!login_is_repeated(l)) {
		enum gate_state state;

		if (l->turn == NULL)
			login_turn_begin(l, is_known_at_address(l, sasl_server_authcid(l->sasl)));
		state = login_turn_poll(l, wait_ms_r);
		if (state != GATE_ADMITTED || login_turn_is_repetition(l))
			return state == GATE_REFUSED ? "address" : NULL;
	}
	if (admit_by_origin(l, password, wait_ms_r) &&
	    (l->has_passed_ceiling || !has_guess_ceiling(l) || admit_below_ceiling(l, password, wait_ms_r)))
		return NULL;
	return "account";
}

bool login_guess_admit(struct login *l, struct bytes password, uint64_t *wait_ms_r)
{
	const char *limit;

	*wait_ms_r = 0;
	if (l->turn == NULL && is_valid_app_password(l, password))
		return true;
	limit = refusing_limit(l, password, wait_ms_r);
	if (limit != NULL)
		(void)login_turn_away(l, limit);
	return limit == NULL;
}

/* A device's password must not exempt its address from the limit on guesses at a user's. */
static bool is_device_with_name_of_user(const struct login *l)
{
	struct registry_txn *t;
	struct account a;
	bool has_user;

	if (!login_is_of_device(l))
		return false;
	t = login_begin_reading(l);
	has_user = find_guessed_account(l, sasl_server_authcid(l->sasl), t, &a);
	(void)login_end_reading(l, t, NULL);
	return has_user;
}

void login_guess_accept(struct login *l)
{
	struct guess g;

	(void)login_turn_end(l, GATE_RIGHT);
	if (l->has_passed_ceiling) {
		g = guess_for_ceiling(l);
		guess_table_take_back(l->service->all_guesses, &g, l->counts_for_ceiling);
	}
	if (l->is_guess && describe_guess(l, sasl_server_authcid(l->sasl), &g)) {
		describe_origin(l, &g);
		guess_table_take_back(l->service->guesses, &g, l->is_counted_guess);
	}
	if (!l->class->asks_for_factor && !is_device_with_name_of_user(l))
		make_address_known(l, sasl_server_authcid(l->sasl));
}

void login_guess_accept_form(struct login_service *s, struct bytes name, const char *peer, bool is_proxied)
{
	static const struct login_class of_people = { .protocol = "http", .has_mailboxes = true };
	const struct login l = { .class = &of_people,
		                 .service = s,
		                 .address = (is_proxied ? throttle_address_told : throttle_address_of)(s->throttle,
		                                                                                       peer) };

	make_address_known(&l, name);
}
