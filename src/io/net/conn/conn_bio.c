/* conn_bio.c - OpenSSL's way to a connection's wire: it reads what has just arrived, and writes to the queue of output.
 *
 * OpenSSL's memory BIOs would copy each byte once more, and keep their largest size for as long as the client idles. */
#include <pthread.h>
#include <string.h>

#include "conn_private.h"

static BIO_METHOD *method; /* made once, and kept; NULL: OpenSSL has refused */

static int read_arrived(BIO *bio, char *to, size_t room, size_t *n_r)
{
	struct conn *c = BIO_get_data(bio);
	const struct bytes piece = bytes_sub(c->encrypted, 0, room);

	BIO_clear_retry_flags(bio);
	*n_r = piece.n;
	if (piece.n == 0) {
		BIO_set_retry_read(bio);
		return 0;
	}
	memcpy(to, piece.p, piece.n);
	c->encrypted = bytes_from(c->encrypted, piece.n);
	return 1;
}

static int write_to_wire(BIO *bio, const char *from, size_t n, size_t *n_r)
{
	struct conn *c = BIO_get_data(bio);

	out_add(&c->wire, bytes_make(from, n));
	*n_r = n;
	return 1;
}

/* Nothing waits here, so a flush succeeds. To all other questions the answer is no. */
static long answer_control(BIO *bio, int command, long number, void *pointer)
{
	(void)bio;
	(void)number;
	(void)pointer;
	return command == BIO_CTRL_FLUSH;
}

static void make_method(void)
{
	method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "connection");
	if (method == NULL)
		return;
	/* These only store a pointer. */
	(void)BIO_meth_set_read_ex(method, read_arrived);
	(void)BIO_meth_set_write_ex(method, write_to_wire);
	(void)BIO_meth_set_ctrl(method, answer_control);
}

bool conn_bio_attach(struct conn *c, SSL *ssl)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	BIO *bio = SSL_get_rbio(ssl);

	if (bio == NULL) {
		(void)pthread_once(&once, make_method);
		bio = method == NULL ? NULL : BIO_new(method);
		if (bio == NULL)
			return false;
		BIO_set_init(bio, 1);
		SSL_set_bio(ssl, bio, bio);
	}
	BIO_set_data(bio, c);
	return true;
}
