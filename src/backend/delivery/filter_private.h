/* filter_private.h - private to the files filter*.c. */
#ifndef ROOST_BACKEND_SIEVE_FILTER_PRIVATE_H
#define ROOST_BACKEND_SIEVE_FILTER_PRIVATE_H

#include "filter.h"
#include "sieve_forecast.h"

struct filter_mailbox {
	struct bytes name; /* internal; in the run's scratch arena */
	mailbox_id_t id;   /* 0: it is another server's */
	acl_rights_t rights;
};

/* Each is false where there is no such mailbox, or that is not known yet. */
bool filter_find_internal(struct filter *f, struct bytes internal, struct filter_mailbox *m_r);
/* One that has all that is given of WANTED, and into which the user may file. */
bool filter_find(struct filter *f, const struct sieve_mailbox *wanted, struct filter_mailbox *m_r);
/* The one that a fileinto means by WANTED. */
bool filter_find_existing(struct filter *f, const struct sieve_mailbox *wanted, struct filter_mailbox *m_r);
/* Where ACTION files to; with :create one that is missing is wanted. */
bool filter_find_target(struct filter *f, const struct sieve_action *action, struct filter_mailbox *m_r);
/* The outcome of that, for struct sieve_forecast. It wants no mailbox to be created. */
enum sieve_filing filter_try_filing(void *filter, const struct sieve_action *action);
/* NAME, as the script has it, whatever the user's rights. */
bool filter_find_named(struct filter *f, struct bytes name, struct filter_mailbox *m_r);
/* False only if it is certain that no server has the mailbox INTERNAL. */
bool filter_may_exist(struct filter *f, struct bytes internal);
/* A folder_acl_fn (own_address.h) for a filter. */
bool filter_find_acl(void *filter, struct bytes internal, struct bytes *acl_r);
/* For struct sieve_host. */
bool filter_forbids_sender(void *filter, struct bytes address);
bool filter_wants_rules(void *filter, const struct sieve_action *actions, size_t count);
/* Whether the actions of the last run store the message for the user, and not as spam or trash. */
bool filter_stores_as_wanted(struct filter *f);
/* False: searches by id or special use were cut short, so the run does not count. */
bool filter_may_search(const struct filter *f);

/* Whether the memory KEY, in hexadecimal, holds now. */
bool filter_remembers(struct filter *f, struct bytes key);
/* The memory by which a repetition of the redirect ACTION is found. False: there is none, or f->wants_pool is set. */
bool filter_redirect_memory(struct filter *f, const struct sieve_action *action, struct append_memory *m_r);
/* The id of the job for that memory's KEY. It is the same for all of the user's addresses in one delivery. */
struct bytes filter_redirect_job_id(struct filter *f, struct bytes key);
/* The id under which MAILBOX gets the message once, by whichever address it has come. Empty: it has none. */
struct bytes filter_filing_job_id(struct filter *f, struct bytes mailbox);
/* Requires f->delivery. */
struct bytes filter_delivery_id(struct filter *f);

/* Make f->decision of f->result. False with f->why. */
bool filter_plan(struct filter *f);
/* BYTES in hexadecimal digits; 32 random ones. */
struct bytes filter_hex(struct arena *a, struct bytes bytes);
struct bytes filter_random_id(struct arena *a);

#endif
