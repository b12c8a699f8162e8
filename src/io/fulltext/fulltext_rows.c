/* fulltext_rows.c - reading the rows of blocks and their pieces, for the writer and the readers. */
#include <endian.h>
#include <xxhash.h>

#include "fulltext_private.h"

int fulltext_bind(sqlite3_stmt *s, const int64_t *values, int count)
{
	int rc = SQLITE_OK;

	(void)sqlite3_reset(s);
	for (int i = 0; rc == SQLITE_OK && i < count; i++)
		rc = sqlite3_bind_int64(s, i + 1, values[i]);
	return rc;
}

int block_row_next(sqlite3_stmt *s, struct block_row *b_r)
{
	const int rc = sqlite3_step(s);

	if (rc != SQLITE_ROW)
		return rc;
	*b_r = (struct block_row){
		.mailbox = (uint64_t)sqlite3_column_int64(s, 0),
		.next = (uint32_t)sqlite3_column_int64(s, 1),
		.shape.count = (uint32_t)sqlite3_column_int64(s, 2),
		.shape.width = { (uint32_t)sqlite3_column_int64(s, 3), (uint32_t)sqlite3_column_int64(s, 4) },
		.piece = sqlite3_column_int64(s, 5),
		.shape.has_terms = sqlite3_column_type(s, 6) != SQLITE_NULL,
		.shape.groups = { (uint32_t)sqlite3_column_int64(s, 6), (uint32_t)sqlite3_column_int64(s, 7),
		                  (uint32_t)sqlite3_column_int64(s, 8) },
	};
	if (b_r->next == 0 || b_r->shape.count == 0 || block_size(&b_r->shape) > BLOCK_MAX ||
	    b_r->piece > INT64_MAX - BLOCK_MAX)
		return SQLITE_CORRUPT;
	return SQLITE_ROW;
}

int64_t block_row_owner(const struct block_row *b)
{
	const uint64_t numbers[] = { htole64(b->mailbox), htole64(b->next), htole64(b->shape.count),
		                     htole64(block_size(&b->shape)) };

	/* SQLite stores it in three bytes. */
	return (int64_t)(XXH3_64bits(numbers, sizeof(numbers)) & 0x7fffff);
}

/* The next row of S, which must be the piece that begins at START of B. */
static int next_piece(sqlite3_stmt *s, const struct block_row *b, uint64_t start, struct bytes *piece_r)
{
	const uint64_t rest = block_size(&b->shape) - start;
	const int rc = sqlite3_step(s);
	const void *p;

	if (rc != SQLITE_ROW)
		return rc == SQLITE_DONE ? SQLITE_CORRUPT : rc;
	p = sqlite3_column_blob(s, 2);
	if (p == NULL || sqlite3_column_int64(s, 0) != b->piece + (int64_t)(start / PIECE_SIZE) ||
	    sqlite3_column_int64(s, 1) != block_row_owner(b))
		return SQLITE_CORRUPT;
	*piece_r = bytes_make(p, (size_t)sqlite3_column_bytes(s, 2));
	return piece_r->n == (rest < PIECE_SIZE ? rest : PIECE_SIZE) ? SQLITE_OK : SQLITE_CORRUPT;
}

int block_row_read(sqlite3_stmt *pieces, const struct block_row *b, uint64_t offset, uint64_t n, struct buffer *to)
{
	int rc = fulltext_bind(pieces, (int64_t[]){ b->piece + (int64_t)(offset / PIECE_SIZE) }, 1);
	struct bytes piece = BYTES_NONE;

	while (rc == SQLITE_OK && n > 0) {
		rc = next_piece(pieces, b, offset - offset % PIECE_SIZE, &piece);
		if (rc != SQLITE_OK)
			break;
		piece = bytes_sub(piece, offset % PIECE_SIZE, n);
		buffer_add(to, piece);
		offset += piece.n;
		n -= piece.n;
	}
	(void)sqlite3_reset(pieces);
	return rc;
}

int block_row_sections(sqlite3_stmt *pieces, const struct block_row *b, enum block_section first,
                       enum block_section end, struct buffer *to)
{
	const uint64_t offset = block_offset(&b->shape, first);

	buffer_clear(to);
	return block_row_read(pieces, b, offset, block_offset(&b->shape, end) - offset, to);
}
