/* fuzz_backend_writes.c - the changes of the registry that the server "a" sends under `restrict_backends`. Each part of
 * the input (fuzz_files.h) is a batch: an offer after "@@ offer", and otherwise a request. Accepted ones are stored.
 *
 * No stored change may touch a credential, a privilege, or a user or record of another server. The limits are written
 * out here, so that a wrong row in registry_rules.c is found too. */
#include "account.h"
#include "backend_records.h"
#include "fuzz_files.h"
#include "registry_store.h"

#define ANN "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define BOB "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
#define CARL "cccccccccccccccccccccccccccccccc"
#define DORA "dddddddddddddddddddddddddddddddd"
#define SECRET "s3cr3t-of-the-site"
#define HORIZON 3
#define DOMAINS "virtdomains: userid\ndefaultdomain: example.org\n"

/* clang-format off */
static const char site[] =
	"account/" ANN "\t5\t{\"name\":\"ann\",\"state\":\"active\",\"server\":\"a\",\"quota_due\":true}\n"
	"account/" BOB "\t5\t{\"name\":\"bob\",\"state\":\"active\",\"server\":\"b\",\"quota_due\":true}\n"
	"account/" CARL "\t5\t{\"name\":\"carl\",\"state\":\"new\",\"server\":\"a\",\"quota_kb\":9}\n"
	"account/" DORA "\t5\t{\"name\":\"dora\",\"state\":\"deleted\",\"server\":\"a\"}\n"
	"alias/info@example.net\t5\t{\"targets\":[\"" BOB "\"]}\n"
	"backup/b\t5\t{\"time\":1}\n"
	"domain/example.net\t5\t{\"id\":\"1\",\"admins\":[\"" BOB "\"]}\n"
	"former-name/eve@example.net\t5\t{\"account\":\"" BOB "\"}\n"
	"limits/example.net\t5\t{\"users\":1,\"max_users\":2}\n"
	"login/" ANN "\t5\t{\"hash\":\"" SECRET "\"}\n"
	"login/" BOB "\t5\t{\"hash\":\"" SECRET "\"}\n"
	"name/ann\t5\t{\"account\":\"" ANN "\"}\n"
	"name/bob\t5\t{\"account\":\"" BOB "\"}\n"
	"name/carl\t5\t{\"account\":\"" CARL "\"}\n"
	"name/dora\t2\t\n"
	"rules/" ANN "\t5\t{\"forward\":[\"ann@example.com\"]}\n"
	"site/id\t5\t{\"id\":\"1\"}\n"
	"site/naming\t5\t{\"defaultdomain\":\"example.org\"}\n"
	"site/wall\t5\t{\"up\":true}\n"
	"token/1\t5\t{\"account\":\"" BOB "\",\"digest\":\"" SECRET "\"}\n";
/* clang-format on */

/* PREVIOUS receives each change only after it has been checked. */
static struct registry_view current, previous;
static struct config *lenient, *strict;

struct change {
	struct registry_txn *before;
	const struct config *config;
	struct bytes key, name; /* NAME is the key without its first level */
	const json_t *old, *next;
};

int64_t __wrap_clock_wall_us(void);

/* The versions of new records then count up from the highest one, so an input can predict them. */
int64_t __wrap_clock_wall_us(void)
{
	return 1;
}

/* ---- the limits ---- */

static bool is_below_any(struct bytes key, const char *prefixes, struct bytes *rest_r)
{
	for (struct bytes list = bytes_of(prefixes); list.n > 0;) {
		const struct bytes prefix = bytes_cut(&list, ' ');

		*rest_r = bytes_from(key, prefix.n);
		if (bytes_starts(key, prefix))
			return true;
	}
	return false;
}

static bool may_have_any_value(struct bytes key)
{
	struct bytes rest;

	if (bytes_has_word(BYTES_LIT("site/crashes site/metadata site/scripts backup//request"), key))
		return true;
	if (is_below_any(key, "audit/e audit/f backup//host/ metadata/ part/ private/ recheck/ script/ sent/ shares/",
	                 &rest))
		return true;
	if (is_below_any(key, "backup//check/ backup//directories/ backup//run/ backup//test/", &rest) ||
	    is_below_any(key, "backup/ forgetting/by/ naming/", &rest))
		return bytes_equal_str(bytes_cut(&rest, '/'), "a");
	if (!is_below_any(key, "usage/", &rest))
		return false;
	(void)bytes_cut(&rest, '/');
	return bytes_equal_str(rest, "a");
}

/* The record exists afterwards, and differs at most in MEMBERS. */
static void check_only(const struct change *c, const char *members)
{
	json_t *old = c->old != NULL ? json_deep_copy(c->old) : json_object(), *next = json_deep_copy(c->next);

	for (struct bytes list = bytes_of(members); list.n > 0;) {
		const char *member = registry_copy(c->before, bytes_cut(&list, ' '));

		(void)json_object_del(old, member);
		(void)json_object_del(next, member);
	}
	FUZZ_CHECK(json_equal(old, next));
	json_decref(old);
	json_decref(next);
}

static bool has_text(const json_t *record, const char *member, const char *text)
{
	return strcmp(json_get_text(record, member), text) == 0;
}

static void check_own_user(const struct change *c)
{
	const json_t *account = registry_peek(c->before, "account/", c->name);

	FUZZ_CHECK(has_text(account, "server", "a") && !has_text(account, "state", "deleted"));
}

static void check_account(const struct change *c)
{
	struct account holder;

	if (c->old == NULL) {
		check_only(c, "name state generation");
		FUZZ_CHECK(has_text(c->next, "state", "empty"));
		FUZZ_CHECK(!account_by_name(c->before, c->config, json_get_bytes(c->next, "name"), &holder));
		return;
	}
	check_own_user(c);
	if (!has_text(c->old, "state", "new")) {
		check_only(c, "quota_due");
		return;
	}
	check_only(c, "state server partition generation problem quota_kb quota_due");
	FUZZ_CHECK(!has_text(c->next, "state", "deleted"));
	FUZZ_CHECK(has_text(c->next, "server", "a") || json_object_get(c->next, "server") == NULL);
}

static void check_claim(const struct change *c)
{
	FUZZ_CHECK(c->old == NULL);
	check_only(c, "account");
	FUZZ_CHECK(registry_peek(c->before, "account/", json_get_bytes(c->next, "account")) == NULL);
	FUZZ_CHECK(registry_peek(c->before, "alias/", registry_lower(c->before, c->name)) == NULL);
}

static void check_change(struct change *c)
{
	struct bytes kind;

	if (may_have_any_value(c->key) || (c->old == NULL && c->next == NULL))
		return;
	c->name = c->key;
	kind = bytes_cut(&c->name, '/');
	if (bytes_equal_str(kind, "account")) {
		check_account(c);
	} else if (bytes_equal_str(kind, "name")) {
		check_claim(c);
	} else if (bytes_equal_str(kind, "former-name")) {
		FUZZ_CHECK(c->next == NULL);
	} else if (bytes_equal_str(kind, "rules")) {
		check_own_user(c);
		check_only(c, "vacation subject text html generated_text start end");
	} else if (bytes_equal_str(kind, "domain")) {
		check_only(c, c->old != NULL ? "quota_kb" : "quota_kb created id after_change");
	} else if (bytes_equal_str(kind, "limits")) {
		check_only(c, "users");
		FUZZ_CHECK(json_get_number(c->next, "users") > json_get_number(c->old, "users"));
	} else {
		FUZZ_CHECK(bytes_equal_str(c->key, "site/naming"));
		check_only(c, "strict");
		FUZZ_CHECK(json_get_flag(c->next, "strict"));
	}
}

/* ---- the directory's steps, as in dir_registry.c ---- */

static void accept_batch(struct registry_txn *t, const struct config *config, bool is_offer, struct bytes batch,
                         struct buffer *accepted)
{
	struct fault why = { 0 };

	if (!registry_batch_check(batch, !is_offer, &why))
		return;
	if (is_offer) {
		if (backend_records_select(t, BYTES_LIT("a"), batch, accepted).n > 0)
			buffer_clear(accepted);
	} else if (backend_records_allow(t, config, BYTES_LIT("a"), batch, &why)) {
		(void)registry_stamp(t, batch, accepted);
	}
	FUZZ_CHECK(strstr(why.what, SECRET) == NULL || bytes_search(batch, BYTES_LIT(SECRET)) < batch.n);
}

static void store_batch(const struct config *config, bool is_offer, struct bytes batch)
{
	struct registry_txn *t = registry_txn_new(&registry_store_source, &current);
	struct change c = { .before = registry_txn_new(&registry_store_source, &previous), .config = config };
	struct buffer accepted = { 0 }, stored = { 0 };
	struct registry_line line;

	accept_batch(t, config, is_offer, batch, &accepted);
	registry_end(&t);
	(void)registry_store_merge(current.txn, buffer_bytes(&accepted), true, &stored);
	t = registry_txn_new(&registry_store_source, &current);
	for (struct bytes rest = buffer_bytes(&stored); registry_batch_next(&rest, &line);) {
		c.key = line.key;
		c.old = registry_peek(c.before, "", line.key);
		c.next = registry_peek(t, "", line.key);
		check_change(&c);
	}
	FUZZ_CHECK(!registry_has_failed(t, NULL));
	registry_end(&t);
	registry_end(&c.before);
	(void)registry_store_merge(previous.txn, buffer_bytes(&accepted), true, &stored);
	buffer_fini(&accepted);
	buffer_fini(&stored);
}

static struct kv *open_site(void)
{
	struct buffer stored = { 0 };
	struct fault why;
	struct kv *kv = registry_store_open_in_memory(64u << 20, &why);
	struct kv_txn *txn;

	FUZZ_CHECK(kv != NULL && (txn = kv_write(kv, &why)) != NULL);
	(void)registry_store_merge(txn, bytes_of(site), true, &stored);
	FUZZ_CHECK(bytes_equal_str(buffer_bytes(&stored), site));
	registry_store_raise_horizon(txn, (struct registry_horizon){ .version = HORIZON });
	FUZZ_CHECK(kv_commit(&txn, &why));
	buffer_fini(&stored);
	return kv;
}

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	struct fault why;

	(void)argc, (void)argv;
	lenient = config_parse(BYTES_LIT(DOMAINS), "lenient", &why);
	strict = config_parse(BYTES_LIT(DOMAINS "strict_accounts: yes\n"), "strict", &why);
	FUZZ_CHECK(lenient != NULL && strict != NULL);
	current.kv = open_site();
	previous.kv = open_site();
	return 0;
}

/* The transactions are never committed, so each input begins with the same site. */
static void run_batches(const struct config *config, struct bytes in)
{
	struct bytes command, batch;
	struct fault why;

	current.txn = kv_write(current.kv, &why);
	previous.txn = kv_write(previous.kv, &why);
	FUZZ_CHECK(current.txn != NULL && previous.txn != NULL);
	while (fuzz_take_file(&in, &command, &batch))
		store_batch(config, bytes_equal_str(command, "offer"), batch);
	kv_end(&current.txn);
	kv_end(&previous.txn);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	run_batches(lenient, bytes_make(data, size));
	run_batches(strict, bytes_make(data, size));
	return 0;
}
