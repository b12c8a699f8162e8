/* kv_page.h - private to kv*.c: the layout of LMDB 0.9's pages on 64-bit little-endian machines.
 *
 *   page      u64 number, u16 unused, u16 flags, u16 lower, u16 upper (of an overflow's first: u32 pages), u16 nodes[]
 *   node      u16 low, u16 high, u16 flags, u16 key length, key, value; low and high: the value's length, in a branch
 *             the child's number, whose highest part is in the flags
 *   database  u32 page size, u16 flags, u16 depth, u64 branches, leaves, overflow pages, entries, root
 *   head      page 0 or 1, the newer counts: u32 magic, u32 version, u64 address, u64 map size, databases of free pages
 *             and of tables, u64 last page, u64 transaction */
#ifndef ROOST_KV_PAGE_H
#define ROOST_KV_PAGE_H

#include <stdint.h>
#include <string.h>

#define PAGE_HEAD 16u
#define PAGE_BRANCH 1
#define PAGE_LEAF 2
#define PAGE_OVERFLOW 4
#define NODE_HEAD 8u
#define NODE_BIG 1
#define NODE_TABLE 2
#define DATABASE_SIZE 48u
#define HEAD_SIZE 152u
/* Positions in a head. */
#define HEAD_FREE 24
#define HEAD_TABLES 72
#define HEAD_LAST_PAGE 120
#define HEAD_COMMIT 128
#define DEPTH_MAX 32
#define NO_PAGE UINT64_MAX

struct database {
	uint32_t page_size;
	uint16_t flags, depth;
	uint64_t branches, leaves, overflows, entries, root;
};

static inline uint16_t u16_at(const uint8_t *p)
{
	uint16_t v;

	memcpy(&v, p, sizeof(v));
	return v;
}

static inline uint32_t u32_at(const uint8_t *p)
{
	uint32_t v;

	memcpy(&v, p, sizeof(v));
	return v;
}

static inline uint64_t u64_at(const uint8_t *p)
{
	uint64_t v;

	memcpy(&v, p, sizeof(v));
	return v;
}

static inline struct database database_at(const uint8_t *p)
{
	return (struct database){ u32_at(p),      u16_at(p + 4),  u16_at(p + 6),  u64_at(p + 8),
		                  u64_at(p + 16), u64_at(p + 24), u64_at(p + 32), u64_at(p + 40) };
}

/* The page that NODE of a branch refers to. */
static inline uint64_t node_child(const uint8_t *node)
{
	return u32_at(node) | (uint64_t)u16_at(node + 4) << 32;
}

/* The newer head of the file that is mapped at BASE. A commit may overwrite it at any time. */
static inline const uint8_t *newest_head(const uint8_t *base, size_t page_size)
{
	const uint8_t *one = base + PAGE_HEAD, *two = one + page_size;

	return u64_at(one + HEAD_COMMIT) >= u64_at(two + HEAD_COMMIT) ? one : two;
}

#endif
