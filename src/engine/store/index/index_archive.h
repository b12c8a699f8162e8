/* index_archive.h - the records of the archive's objects. A body's own record has its place (struct index_body). */
#ifndef ROOST_STORE_INDEX_INDEX_ARCHIVE_H
#define ROOST_STORE_INDEX_INDEX_ARCHIVE_H

#include "archive_types.h"
#include "index.h"

struct index_probe;

enum kv_result index_archived(struct kv_txn *t, lsn_t number, struct archive_record *r_r);
/* The newest record of the object ID. */
enum kv_result index_archived_by_id(struct kv_txn *t, const uint8_t id[ARCHIVE_ID_SIZE], struct archive_record *r_r);
/* The first record after the position AFTER in that order. */
enum kv_result index_next_archived(struct kv_txn *t, enum archive_order order, lsn_t after, struct archive_record *r_r);
/* Add or replace R, or remove it if it is DELETED. Its live bytes are ignored. */
enum kv_result index_put_archived(struct kv_txn *t, const struct archive_record *r);
enum kv_result index_archive_totals(struct kv_txn *t, struct archive_totals *totals_r);
/* SIGN is 1, or -1 to take R out. */
void index_add_to_archive_totals(struct archive_totals *sum, const struct archive_record *r, int sign);

/* Store B, which is not lent by T, and count it in its object or its copy, if it has one. */
enum kv_result index_attach_body(struct kv_txn *t, lsn_t body, const struct index_body *b);
/* B no longer uses its object or its copy, if it has one. The caller replaces or deletes its record. */
enum kv_result index_detach_body(struct kv_txn *t, const struct index_body *b, uint64_t *freed);

/* The bodies that use the object NUMBER. */
void index_scan_archived_bodies(struct kv_txn *t, lsn_t number, struct index_scan *s_r);
bool index_next_archived_body(struct kv_txn *t, struct index_scan *s, struct archived_body *b_r);

/* As in index_probe.h: the record NUMBER; and everything that index_put_archived() needs for R. */
bool index_probe_archived(const struct index_probe *p, lsn_t number);
void index_probe_archive_change(const struct index_probe *p, const struct archive_record *r);

#endif
