/* registry_tables.h - what the files that read and write the copy's tables share; private to the registry. */
#ifndef ROOST_REGISTRY_REGISTRY_TABLES_H
#define ROOST_REGISTRY_REGISTRY_TABLES_H

#include "registry_index.h"
#include "registry_store.h"

enum registry_table { T_RECORDS = INDEXED_TABLE, T_BUCKETS = INDEX_TABLE, T_NUMBERS, T_COUNT };

/* STORED is a value of T_RECORDS. */
struct registry_line registry_table_decode(struct bytes key, struct bytes stored);
/* The version is 0 if there is no such record. */
struct registry_line registry_table_line(struct kv_txn *t, struct bytes key);

#endif
