/* login_cluster.c - reads accounts and their logins from this daemon's copy of the registry. */
#include "login_cluster.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>

#include "account_login.h"
#include "alloc.h"
#include "app_password.h"
#include "domain.h"
#include "login_private.h"
#include "map.h"
#include "names.h"
#include "permit.h"
#include "policy.h"
#include "registry.h"
#include "registry_secrets.h"
#include "user_name.h"

#define MAX_DECOY_RECORDS 16 /* that are read to find a hash */

static_assert(LOGIN_APP_NAME_MAX == APP_PASSWORD_NAME_MAX, "a proof holds the name of an application password");

bool login_cluster_applies(const struct login *l, struct bytes name)
{
	const struct login_service *s = l->service;

	return s->is_for_people && (!login_is_special(s, name) || auth_only_administers_domain(s->config, name));
}

bool login_cluster_check_complete(struct fault *why)
{
	return registry_suits(REGISTRY_TO_REFUSE) ||
	       fault_set(why, FAULT_TRANSIENT, "this daemon has not yet received the accounts from the mupdate server");
}

/* An account is named like its INBOX, which may be stored in modified UTF-7. */
static bool find_account(struct registry_txn *t, const struct login_service *s, struct bytes name, struct account *a_r)
{
	struct buffer stored = { 0 };
	struct names n;
	bool found = account_by_name(t, s->config, name, a_r);

	if (found || names_is_mutf7(name))
		return found;
	n = names_of(s->config, name, false);
	n.source = s->mailboxes;
	names_stored_user(&n, name, &stored);
	found = account_by_name(t, s->config, buffer_bytes(&stored), a_r);
	buffer_fini(&stored);
	return found;
}

struct registry_txn *login_begin_reading(const struct login *l)
{
	return l->registry != NULL ? l->registry : registry_read();
}

bool login_end_reading(const struct login *l, struct registry_txn *t, struct fault *why)
{
	const bool has_failed = registry_has_failed(t, why);

	if (t != l->registry)
		registry_end(&t);
	return !has_failed;
}

bool login_cluster_has_password(const struct login_service *s, struct bytes name)
{
	struct registry_txn *t = registry_read();
	struct account a;
	const bool has = find_account(t, s, name, &a) && account_login_hash(t, &a)[0] != '\0';

	registry_end(&t);
	return has;
}

bool login_cluster_has_had_app_password(const struct login *l, struct bytes name)
{
	struct registry_txn *t = login_begin_reading(l);
	struct account a;
	struct fault why;
	const bool has = find_account(t, l->service, name, &a) && account_has_had_app_password(t, &a);

	return !login_end_reading(l, t, &why) || has;
}

char *login_cluster_account(const struct login *l, struct bytes name)
{
	struct registry_txn *t;
	struct account a;
	struct fault why;
	char *id;

	if (!login_cluster_applies(l, name))
		return NULL;
	t = login_begin_reading(l);
	id = find_account(t, l->service, name, &a) ? must_strdup(a.id) : NULL;
	(void)login_end_reading(l, t,
	                        &why); /* login_cluster_admit() has refused the login if the registry cannot be read */
	return id;
}

/* 0 for an empty hash. */
static uint64_t credential_of(const struct account *a, const char *hash)
{
	return hash[0] == '\0' ? 0 : (map_hash(bytes_of(a->id)) ^ map_hash(bytes_of(hash))) | 1;
}

static void match_app_password(struct login *l, struct registry_txn *t, const struct account *a, struct bytes password)
{
	const char *protocol = strcmp(l->class->protocol, "pop") == 0 ? "pop3" : l->class->protocol;
	struct buffer hash = { 0 };
	struct app_password p;

	if (!app_password_hash(password, &hash))
		return;
	for (size_t i = 0; account_app_password(t, a, i, &p); i++) {
		if (strlen(registry_plain(t, p.hash)) == hash.n && CRYPTO_memcmp(p.hash, hash.p, hash.n) == 0 &&
		    bytes_has_word(bytes_of(p.protocols), bytes_of(protocol))) {
			(void)snprintf(l->proof.app_password, sizeof(l->proof.app_password), "%s", p.name);
			l->proof.credential = credential_of(a, p.hash);
			l->proof.excludes_jmap = !bytes_has_word(bytes_of(p.protocols), BYTES_LIT("jmap"));
		}
	}
	buffer_fini(&hash);
}

static bool find_cluster_password(struct login *l, struct bytes name, struct bytes password, struct buffer *hash_r,
                                  struct fault *why)
{
	struct registry_txn *t;
	struct account a;

	if (!login_cluster_applies(l, name))
		return true;
	t = login_begin_reading(l);
	if (find_account(t, l->service, name, &a)) {
		match_app_password(l, t, &a, password);
		if (l->proof.credential == 0) {
			const char *hash = registry_plain(t, account_login_hash(t, &a));

			buffer_add_str(hash_r, hash);
			l->proof.credential = credential_of(&a, hash);
		}
	}
	return login_end_reading(l, t, why);
}

bool login_cluster_find(struct login *l, struct bytes name, struct bytes password, struct buffer *hash_r,
                        struct fault *why)
{
	if (!find_cluster_password(l, name, password, hash_r, why))
		return false;
	if (l->proof.credential == 0)
		l->file_secret = permit_file_secret(l->service->users, user_name_short(l->service->config, name));
	return true;
}

enum certainty login_cluster_has_imported(const struct login *l, struct bytes name, const struct users_key *key,
                                          struct fault *why)
{
	struct registry_txn *t;
	bool has;

	if (!login_cluster_applies(l, name))
		return CERTAIN_NO;
	t = registry_read();
	has = account_is_imported(t, l->service->config, name, bytes_make(key->stored, sizeof(key->stored)));
	return !login_end_reading(l, t, why) ? NOT_KNOWN_YET : has ? CERTAIN_YES : CERTAIN_NO;
}

struct decoy {
	struct buffer *hash;
	size_t records;
};

static bool take_decoy(void *arg, struct bytes id, const json_t *record)
{
	struct decoy *d = arg;

	buffer_add_str(d->hash, json_get_text(record, "hash"));
	return d->hash->n == 0 && ++d->records < MAX_DECOY_RECORDS;
}

/* Ids are random, so the login that follows a pseudo-random id is a sample of all logins. */
void login_cluster_decoy(const struct login *l, struct bytes name, struct buffer *hash_r)
{
	struct decoy d = { .hash = hash_r };
	char start[ACCOUNT_ID_LENGTH + 1];
	struct registry_txn *t;
	struct users_key fake;

	if (!l->service->is_for_people)
		return;
	(void)users_lookup_or_fake(l->service->users, name, &fake);
	/* The choice must not depend on the salt, which clients see. Some names resemble the users of the file. */
	if (fake.server[4] % 4 == 0 && users_has_ordinary(l->service->users))
		return;
	(void)snprintf(start, sizeof(start), "%02x%02x%02x%02x", fake.server[0], fake.server[1], fake.server[2],
	               fake.server[3]);
	t = registry_read();
	registry_list(t, LOGIN_RECORDS, BYTES_NONE, bytes_of(start), take_decoy, &d);
	if (hash_r->n == 0)
		registry_list(t, LOGIN_RECORDS, BYTES_NONE, BYTES_NONE, take_decoy, &d);
	registry_end(&t);
}

/* Whether the password that was checked is still the one in force. A is NULL if the name has no account. */
static bool is_proof_current(const struct login_proof *proof, struct registry_txn *t, const struct account *a)
{
	struct app_password p;

	if (proof->source == NULL)
		return true;
	if (a == NULL)
		return proof->credential == 0;
	if (proof->app_password[0] == '\0')
		return proof->credential == credential_of(a, account_login_hash(t, a));
	for (size_t i = 0; account_app_password(t, a, i, &p); i++) {
		if (proof->credential == credential_of(a, p.hash))
			return true;
	}
	return false;
}

static bool admit_user(const struct login *l, struct bytes name, const struct login_proof *proof, struct fault *why)
{
	struct registry_txn *t;
	struct account a;
	bool found, ok;

	if (!login_cluster_applies(l, name))
		return true;
	t = login_begin_reading(l);
	found = find_account(t, l->service, name, &a);
	ok = (is_proof_current(proof, t, found ? &a : NULL) ||
	      fault_set(why, FAULT_CLIENT, "the password is not this account's current one")) &&
	     (found ? account_check_enabled(&a, why) : domain_check_active(t, name, why));
	if (!registry_is_certain(t, REGISTRY_TO_ADMIT))
		ok = fault_set(why, FAULT_TRANSIENT, "this daemon's copy of the accounts is behind");
	return login_end_reading(l, t, why) && ok;
}

bool login_cluster_admit(const struct login *l, struct bytes authcid, struct bytes authzid, struct fault *why)
{
	const struct config *c = l->service->config;
	/* Webmail logs in for a user with its own account. A backend cannot tell whether a frontend does so for an
	 * administrator. */
	const bool is_webmail = l->class->daemons == LOGIN_NO_DAEMONS && auth_is_proxy(c, authcid) &&
	                        !auth_is_any_admin(c, authcid);

	return is_webmail ? admit_user(l, authzid, &(struct login_proof){ 0 }, why)
	                  : admit_user(l, authcid, &l->proof, why);
}
