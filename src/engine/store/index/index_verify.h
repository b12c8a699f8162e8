/* index_verify.h - checks that the records of the index agree with each other. */
#ifndef ROOST_STORE_INDEX_INDEX_VERIFY_H
#define ROOST_STORE_INDEX_INDEX_VERIFY_H

#include <stdio.h>

#include "index.h"

struct index_findings {
	uint64_t problems;
	uint64_t mailboxes, messages; /* that were checked */
};

/* Check the snapshot T, and print a line to OUT for each problem. Bodies are not compared with the journal. */
struct index_findings index_verify(struct kv_txn *t, FILE *out);

#endif
