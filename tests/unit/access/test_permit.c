/* test_permit.c - crosses each kind of access with each way to lose it (docs/reference/logins.md). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "account_ending.h"
#include "account_login.h"
#include "admin_role.h"
#include "api_token.h"
#include "domain.h"
#include "factors.h"
#include "login_cache.h"
#include "login_ticket.h"
#include "stream_ticket.h"
#include "txn_lib.h"
#include "web_session.h"

#define DOMAIN "a.example"
#define ANN "ann@" DOMAIN
#define SECOND_US INT64_C(1000000)

/* The first ones are sessions. */
enum access {
	PASSWORD,
	APP,
	OAUTH,
	BY_ADMIN,
	BY_WEBMAIL,
	PUSH,
	FEED,
	TICKET,
	RENEWAL,
	STREAM,
	COOKIE,
	SIGN_ON,
	TOKEN,
	ACCESSES
};

#define BIT(access) (1u << (access))
#define ALL (BIT(ACCESSES) - 1)
#define LOGINS (ALL & ~(BIT(PUSH) | BIT(FEED) | BIT(TOKEN)))
#define COOKIES (BIT(COOKIE) | BIT(SIGN_ON))
#define OF_PASSWORD (BIT(PASSWORD) | BIT(TICKET) | BIT(RENEWAL) | BIT(STREAM) | BIT(COOKIE))

static int64_t now_us;
static struct config *config;
static struct registry_txn *txn;
static struct permit_context context;
static struct web_session_context web;
static struct account ann;
static struct fault failure;
static struct {
	struct permit *permits[FEED + 1];
	struct buffer texts[ACCESSES];
	char *token;
	uint64_t at_us;
} given;

int64_t __wrap_clock_wall_us(void);
int64_t __wrap_clock_wall_us(void)
{
	return now_us;
}

int64_t __wrap_clock_wall_s(void);
int64_t __wrap_clock_wall_s(void)
{
	return now_us / SECOND_US;
}

uint64_t __wrap_clock_mono_ms(void);
uint64_t __wrap_clock_mono_ms(void)
{
	return (uint64_t)now_us / 1000;
}

/* It rises by one with each step of a test. */
uint64_t __wrap_registry_position(void);
uint64_t __wrap_registry_position(void)
{
	return (uint64_t)(now_us / SECOND_US);
}

struct registry_txn *__wrap_registry_read(void);
struct registry_txn *__wrap_registry_read(void)
{
	return txn;
}

void __real_registry_end(struct registry_txn **t);
void __wrap_registry_end(struct registry_txn **t);
void __wrap_registry_end(struct registry_txn **t)
{
	*t = NULL;
}

static json_t *edit_domain(void)
{
	return registry_edit(txn, DOMAIN_RECORDS, BYTES_LIT(DOMAIN));
}

static void add_app_password(const char *name, const char *hash)
{
	assert_true(
		account_add_app_password(txn, &ann, &(struct app_password){ .name = name, .hash = hash }, &failure));
}

static struct permit *log_in(enum credential_kind kind, const char *id, const char *holder, const char *user)
{
	const struct permit p = { .kind = kind, .id = id, .login = holder, .holder.name = holder, .user.name = user };

	return permit_issue(&context, &p);
}

static struct permit *stored_permit(enum permit_form form, enum credential_kind kind)
{
	struct permit p = { .form = form, .kind = kind, .id = "", .holder.name = ANN };

	permit_set_account(&p.holder, bytes_of(ann.id));
	return permit_copy(&p);
}

static void give_access(void)
{
	const struct api_token token = { "script", ANN, "users:read", NULL, now_us / SECOND_US + 5000 };

	given.at_us = (uint64_t)now_us;
	given.permits[PASSWORD] = log_in(CREDENTIAL_PASSWORD, "", ANN, NULL);
	given.permits[APP] = log_in(CREDENTIAL_APP_PASSWORD, "phone", ANN, NULL);
	given.permits[OAUTH] = log_in(CREDENTIAL_OAUTH_TOKEN, "", ANN, NULL);
	given.permits[BY_ADMIN] = log_in(CREDENTIAL_FILE_PASSWORD, "", "admin", ANN);
	given.permits[BY_WEBMAIL] = log_in(CREDENTIAL_FILE_PASSWORD, "", "webmail", ANN);
	given.permits[PUSH] = stored_permit(PERMIT_SUBSCRIPTION, CREDENTIAL_OAUTH_TOKEN);
	given.permits[FEED] = stored_permit(PERMIT_FEED, CREDENTIAL_FEED_SECRET);
	ticket_issue(config, "imap", given.permits[PASSWORD], &given.texts[TICKET]);
	ticket_issue(config, "imap", given.permits[PASSWORD], &given.texts[RENEWAL]);
	(void)stream_ticket_write(&context, STREAM_TICKET_REQUESTED, given.permits[PASSWORD], &given.texts[STREAM]);
	web_session_begin(&web, ANN, &(struct web_login){ 0 }, &given.texts[COOKIE]);
	web_session_begin(&web, ANN, &(struct web_login){ .kind = CREDENTIAL_SINGLE_SIGN_ON }, &given.texts[SIGN_ON]);
	given.token = api_token_new_secret();
	assert_true(api_token_create(txn, config, &token, given.token, &failure));
}

static struct users *open_no_users(void)
{
	char path[] = "/tmp/roost-test-users-XXXXXX";
	struct users *users;

	assert_int_equal(close(mkstemp(path)), 0);
	assert_non_null(users = users_open(path, &failure));
	assert_int_equal(unlink(path), 0);
	return users;
}

static int set_up(void **state)
{
	now_us = 1800000000 * SECOND_US;
	is_copy_behind = false;
	config = config_parse(BYTES_LIT("virtdomains: userid\nadmins: admin\nproxyservers: webmail\n"
	                                "proxy_password: secret\nticket_key: 0123456789abcdef0123456789abcdef\n"),
	                      "test", &failure);
	txn = begin_update();
	context = (struct permit_context){ txn, config, NULL };
	web = (struct web_session_context){ txn, config, open_no_users(), "console" };
	account_create(txn, BYTES_LIT(ANN), &ann);
	account_set_login(txn, &ann, BYTES_LIT("first"));
	add_app_password("laptop", "second");
	add_app_password("phone", "third");
	give_access();
	return 0;
}

static int tear_down(void **state)
{
	for (size_t i = 0; i <= FEED; i++)
		free(given.permits[i]);
	for (size_t i = 0; i < ACCESSES; i++)
		buffer_fini(&given.texts[i]);
	free(given.token);
	users_close(&web.users);
	__real_registry_end(&txn);
	config_free(&config);
	return 0;
}

static bool holds(struct permit *p)
{
	return p != NULL && !permit_is_refused(permit_judge(&context, p));
}

static bool works(enum access a)
{
	const struct bytes text = buffer_bytes(&given.texts[a]);
	struct buffer ignored = { 0 };
	struct permit *p = NULL;
	bool ok;

	if (a <= FEED)
		ok = holds(given.permits[a]);
	else if (a == TICKET)
		ok = (p = ticket_verify(config, text, "imap", BYTES_LIT(ANN), &failure)) != NULL;
	else if (a == RENEWAL)
		ok = ticket_renew(config, NULL, text, &ignored, &ignored, &failure);
	else if (a == STREAM)
		ok = holds(p = stream_ticket_read(config, STREAM_TICKET_REQUESTED, text));
	else if (a == TOKEN)
		ok = api_token_verify(txn, config, bytes_of(given.token), &failure) != NULL;
	else
		ok = web_session_verify(&web, text, &ignored, &(struct web_login){ 0 });
	free(p);
	buffer_fini(&ignored);
	return ok;
}

static unsigned refused(void)
{
	unsigned bits = 0;

	for (enum access a = 0; a < ACCESSES; a++)
		bits |= works(a) ? 0 : BIT(a);
	return bits;
}

/* ---- Each of these causes a loss, or undoes it. ---- */

static void change_password(bool is_lost)
{
	account_set_login(txn, &ann, bytes_of(is_lost ? "other" : "first"));
}

static void revoke_app_password(bool is_lost)
{
	if (is_lost)
		assert_true(account_revoke_app_password(txn, &ann, "phone", &failure));
	else
		add_app_password("phone", "other");
}

static void revoke_token(bool is_lost)
{
	registry_remove(txn, TOKEN_RECORDS, api_token_id(bytes_of(given.token)));
}

/* The later logouts push the first one out of the record. */
static void log_out(bool is_lost)
{
	for (unsigned i = 0; i < (is_lost ? 1 : 20); i++)
		web_session_end(txn, ANN, is_lost ? given.at_us : (uint64_t)now_us + i);
}

static void disable(bool is_lost)
{
	account_set_disabled(txn, &ann, is_lost);
}

static void lock(bool is_lost)
{
	if (is_lost)
		account_lock(txn, &ann);
	else
		account_unlock(txn, &ann, 1);
}

static void hold_after_restore(bool is_lost)
{
	if (is_lost)
		registry_set_flag(account_edit(txn, &ann), "held", true);
	else
		assert_int_equal(account_end_hold(txn, &ann), 2);
}

static void delete_account(bool is_lost)
{
	account_set_state(txn, &ann, is_lost ? ACCOUNT_DELETED : ACCOUNT_ACTIVE);
}

static void rename_account(bool is_lost)
{
	account_set_name(txn, &ann, bytes_of(is_lost ? "anna@" DOMAIN : ANN));
}

static void change_domain(bool is_lost)
{
	account_set_name(txn, &ann, bytes_of(is_lost ? "ann@b.example" : ANN));
}

static void change_role(bool is_lost)
{
	assert_true(account_set_admin(txn, &ann, is_lost));
}

static void appoint_in_domain(bool is_lost)
{
	(void)json_object_set_new(edit_domain(), "admins", json_pack("[s]", is_lost ? ann.id : "another"));
}

static void suspend(bool is_lost)
{
	domain_set_state(edit_domain(), is_lost ? DOMAIN_SUSPENDED : DOMAIN_ACTIVE);
}

static void expire_entry(bool is_lost)
{
	registry_set_text(registry_edit(txn, LOGIN_RECORDS, bytes_of(ann.id)), "hash", BYTES_NONE);
	registry_set_flag(account_edit(txn, &ann), "source_disabled", is_lost);
}

static void add_factor(bool is_lost)
{
	const struct factor_owner owner = factor_owner_of(txn, config, BYTES_LIT(ANN));
	json_t *factor = json_pack("{s:s, s:s, s:s}", "id", "key", "kind", FACTOR_PASSKEY, "name", "key");

	assert_true(is_lost ? factor_add(&owner, factor, &failure) : factors_remove(&owner, "key") == 1);
	json_decref(factor);
}

static void require_factor_in_domain(bool is_lost)
{
	factor_set_rule(txn, BYTES_LIT(DOMAIN), is_lost ? "everybody" : "nobody");
}

static void require_factor_in_site(bool is_lost)
{
	factor_set_rule(txn, BYTES_NONE, is_lost ? "everybody" : "nobody");
}

static void each_loss_ends_what_rests_on_it(void **state)
{
	static const struct {
		void (*change)(bool is_lost);
		unsigned refused, refused_after_undoing;
	} losses[] = {
		{ change_password, OF_PASSWORD | COOKIES, COOKIES },
		{ revoke_app_password, BIT(APP), BIT(APP) },
		{ revoke_token, BIT(TOKEN), BIT(TOKEN) },
		{ log_out, COOKIES, COOKIES },
		{ disable, ALL, ALL & ~BIT(FEED) },
		{ lock, ALL, ALL & ~BIT(FEED) },
		{ hold_after_restore, ALL & ~BIT(BY_ADMIN), LOGINS },
		{ delete_account, ALL, LOGINS | BIT(TOKEN) },
		{ rename_account, LOGINS, LOGINS },
		{ change_domain, LOGINS | BIT(TOKEN), LOGINS | BIT(TOKEN) },
		{ change_role, LOGINS | BIT(TOKEN), LOGINS | BIT(TOKEN) },
		{ appoint_in_domain, LOGINS & ~COOKIES & ~BIT(TICKET), 0 },
		{ suspend, ALL & ~BIT(BY_ADMIN), LOGINS & ~BIT(BY_ADMIN) },
		{ add_factor, OF_PASSWORD, BIT(COOKIE) | BIT(STREAM) },
		{ require_factor_in_domain, OF_PASSWORD, BIT(COOKIE) | BIT(STREAM) },
		{ require_factor_in_site, OF_PASSWORD, BIT(COOKIE) | BIT(STREAM) },
	};
	size_t wrong = 0;

	for (size_t i = 0; i < sizeof(losses) / sizeof(losses[0]); i++) {
		(void)set_up(state);
		assert_int_equal(refused(), 0);
		for (int step = 0; step < 2; step++) {
			const unsigned expected = step == 0 ? losses[i].refused : losses[i].refused_after_undoing;

			now_us += SECOND_US;
			losses[i].change(step == 0);
			if (refused() != expected) {
				print_error("row %zu, step %d: refused %#x, not %#x\n", i, step, refused(), expected);
				wrong++;
			}
		}
		(void)tear_down(state);
	}
	assert_int_equal(wrong, 0);
}

static void a_session_ends_with_its_factor(void **state)
{
	struct permit *p;

	add_factor(true);
	assert_true(holds(p = log_in(CREDENTIAL_SECOND_FACTOR, "key", ANN, NULL)));
	add_factor(false);
	assert_false(holds(p));
	free(p);
}

static void an_expired_entry_pauses_subscriptions(void **state)
{
	expire_entry(true);
	assert_int_equal(permit_judge(&context, given.permits[PUSH]).state, PERMIT_PAUSED);
	expire_entry(false);
	assert_true(works(PUSH));
}

static void a_token_pauses_with_the_domain_that_it_is_limited_to(void **state)
{
	char *secret = api_token_new_secret();

	suspend(false);
	assert_true(api_token_create(txn, config, &(struct api_token){ "x", "admin", "all:read", DOMAIN, 0 }, secret,
	                             &failure));
	assert_non_null(api_token_verify(txn, config, bytes_of(secret), &failure));
	suspend(true);
	assert_null(api_token_verify(txn, config, bytes_of(secret), &failure));
	free(secret);
}

static void an_ending_works_although_the_clock_has_not_advanced(void **state)
{
	for (int i = 0; i < 3; i++) {
		struct permit *p = log_in(CREDENTIAL_PASSWORD, "", ANN, NULL);

		assert_true(holds(p));
		account_end_access(txn, &ann, ENDS_SESSIONS);
		assert_false(holds(p));
		now_us -= i * SECOND_US;
		free(p);
	}
}

static void a_copy_that_is_behind_admits_nothing_and_ends_no_session(void **state)
{
	is_copy_behind = true;
	assert_int_equal(refused(), COOKIES | BIT(TOKEN) | BIT(RENEWAL));
	assert_int_equal(permit_judge(&context, given.permits[PASSWORD]).state, PERMIT_UNKNOWN);
}

static void tickets_tokens_and_cookies_expire(void **state)
{
	static const int64_t last_second[ACCESSES] = {
		[STREAM] = 59, [TICKET] = 900, [TOKEN] = 4999, [COOKIE] = 28799, [SIGN_ON] = 28799, [RENEWAL] = 87300
	};

	for (enum access a = TICKET; a < ACCESSES; a++) {
		now_us = (int64_t)given.at_us + last_second[a] * SECOND_US;
		assert_true(works(a));
		now_us += SECOND_US;
		assert_false(works(a));
	}
}

static void a_stream_ticket_outlives_neither_its_first_ticket_nor_its_oauth_token(void **state)
{
	struct permit *p = given.permits[OAUTH];
	const uint64_t began_s = given.at_us / SECOND_US;

	p->ticket_us = given.at_us;
	now_us += 10 * SECOND_US;
	assert_int_equal(stream_ticket_write(&context, STREAM_TICKET_REQUESTED, p, &given.texts[OAUTH]), began_s + 60);
	p->token_ends_s = began_s + 20;
	assert_int_equal(stream_ticket_write(&context, STREAM_TICKET_REQUESTED, p, &given.texts[OAUTH]), began_s + 20);
}

static void a_ticket_is_for_one_user_and_service(void **state)
{
	const struct bytes ticket = buffer_bytes(&given.texts[TICKET]);

	assert_null(ticket_verify(config, ticket, "pop3", BYTES_LIT(ANN), &failure));
	assert_null(ticket_verify(config, ticket, "imap", BYTES_LIT("bob@" DOMAIN), &failure));
}

static void a_cached_password_counts_only_for_its_hash(void **state)
{
	struct login_cache *cache = login_cache_new(-1);

	login_cache_add(cache, BYTES_LIT("old hash"), BYTES_LIT("old"));
	assert_true(login_cache_has(cache, BYTES_LIT("old hash"), BYTES_LIT("old")));
	assert_false(login_cache_has(cache, BYTES_LIT("new hash"), BYTES_LIT("old")));
	assert_false(login_cache_has(cache, BYTES_LIT("old hash"), BYTES_LIT("new")));
	login_cache_free(&cache);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_loss_ends_what_rests_on_it),
		TEST(a_session_ends_with_its_factor),
		TEST(an_expired_entry_pauses_subscriptions),
		TEST(a_token_pauses_with_the_domain_that_it_is_limited_to),
		TEST(an_ending_works_although_the_clock_has_not_advanced),
		TEST(a_copy_that_is_behind_admits_nothing_and_ends_no_session),
		TEST(tickets_tokens_and_cookies_expire),
		TEST(a_stream_ticket_outlives_neither_its_first_ticket_nor_its_oauth_token),
		TEST(a_ticket_is_for_one_user_and_service),
		cmocka_unit_test(a_cached_password_counts_only_for_its_hash),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
