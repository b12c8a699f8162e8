/* login_secret.h - encrypts the members that registry_rules.c lists as secret with `login_secret`. Any thread. */
#ifndef ROOST_ACCESS_TOKENS_LOGIN_SECRET_H
#define ROOST_ACCESS_TOKENS_LOGIN_SECRET_H

#include "registry_secrets.h"

/* The numbers of a stored record's secret values. */
struct secret_census {
	size_t plain, current, older, unreadable;
};

bool login_secret_check_config(const struct config *c, struct fault *why);
/* C must outlast the transactions that use the result. */
struct registry_cipher login_secret_cipher(const struct config *c);

/* The public id of WORD, which belongs to T. */
const char *login_secret_id(struct registry_txn *t, struct bytes word);
/* The word with which the login processes have agreed to encrypt. It is empty if C lacks it. */
struct bytes login_secret_current(const struct config *c, struct registry_txn *t);
/* In an update: stop waiting for the agreement of FRONTEND. */
void login_secret_forget(struct registry_txn *t, struct bytes frontend);
/* Whether the operator has asked for the records to be decrypted again. */
bool login_secret_is_abandoned(const struct config *c, struct registry_txn *t);
/* STORED is the JSON of the record KEY, and CURRENT is the result of login_secret_current(). */
struct secret_census login_secret_examine(const struct config *c, struct bytes current, struct bytes key,
                                          struct bytes stored);

/* A digest of a password's print (ticket_key.h) with which a backend cannot test guesses. It is 0 only for 0. */
uint64_t login_secret_blind(const struct config *c, uint64_t print);
/* Whether BLINDED was made from PRINT, with any of the words. */
bool login_secret_has_blinded(const struct config *c, uint64_t print, uint64_t blinded);

#endif
