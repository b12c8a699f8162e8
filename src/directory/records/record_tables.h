/* record_tables.h - the tables of the directory's LMDB, for the files that implement record_store.h. Released versions
 * refuse a file with any other table, so newer data is stored in TABLE_DELETED, under keys that contain a NUL or,
 * for grants, a TAB. */
#ifndef ROOST_DIRECTORY_RECORD_TABLES_H
#define ROOST_DIRECTORY_RECORD_TABLES_H

enum { TABLE_MAILBOX, TABLE_DELETED, TABLE_DELETED_ORDER, TABLE_SERVER, TABLE_SEEN, TABLE_COUNT };

#endif
