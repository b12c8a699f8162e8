/* store_tool.h - what operators do with a partition from the command line: dump, verify, rebuild. */
#ifndef ROOST_STORE_TOOL_STORE_TOOL_H
#define ROOST_STORE_TOOL_STORE_TOOL_H

#include <stdio.h>

#include "partition_files.h"
#include "store.h"

/* Print the partition's logical content at the last commit to OUT: sorted text, byte-identical on members at one LSN
 * (docs/internals/formats.md "Dump"). Also while a daemon has it open. false with WHY set. */
bool store_dump(const struct store_options *options, FILE *out, struct fault *why);
/* The same of an open store. Any thread. */
bool store_dump_open(struct store *s, FILE *out, struct fault *why);

/* Call FN with every mailbox of the partition in the order of names; also while a daemon has it open. false with WHY
 * set. */
typedef void store_mailbox_fn(void *arg, struct bytes name, struct bytes partition, struct bytes acl);
bool store_each_mailbox(const struct store_options *options, store_mailbox_fn *fn, void *arg, struct fault *why);
/* How many mailboxes with hidden names that begin with PREFIX it has, which FN is not called with. */
bool store_count_hidden(const struct store_options *options, const char *prefix, uint64_t *count_r, struct fault *why);
/* How many jobs wait in its outbox; in the same way. */
bool store_count_jobs(const struct store_options *options, uint64_t *jobs_r, struct fault *why);

/* Check every checksum of the journal and the packs, and every invariant of the index; each finding is a line on OUT.
 * Also while a daemon has it open (then up to the last commit). *problems_r is the number of findings; "ok: ..." with
 * counts is printed where there is none. false with WHY set: it could not be checked at all. */
bool store_verify(const struct store_options *options, FILE *out, uint64_t *problems_r, struct fault *why);
/* The same, but damaged summaries, which the member rebuilds, are only named and not counted. */
bool store_verify_mail(const struct store_options *options, FILE *out, uint64_t *problems_r, struct fault *why);
/* store_verify(), and also verify_archive() unless ARCHIVE is NULL. */
struct archive_check;
bool store_verify_with_archive(const struct store_options *options, struct archive_check *archive, FILE *out,
                               uint64_t *problems_r, struct fault *why);

/* Throw the index away and rebuild it from the journal, up to the last entry known committed; prints what it did.
 * Then verify. No daemon has the partition open. false with WHY set, also where it is made but something is wrong. */
bool store_rebuild(const struct store_options *options, FILE *out, struct fault *why);

/* Move what a member has in DIR, its journal and index, to a new directory below it, whose name is *aside_r (the caller
 * frees), once CONFIRM says so; it is called while no daemon can start. false with WHY: a daemon runs, CONFIRM said no
 * (its WHY), nothing is there, or the disk. */
typedef bool store_confirm_fn(void *arg, struct fault *why);
bool store_quarantine(const char *dir, store_confirm_fn *confirm, void *arg, char **aside_r, struct fault *why);
/* Whether DIR has anything that store_quarantine() would move. */
bool store_has_content(const char *dir);

#endif
