/* conn_certificate.h - verifies a client's certificate again, after its handshake. */
#ifndef ROOST_NET_CONN_CERTIFICATE_H
#define ROOST_NET_CONN_CERTIFICATE_H

#include "conn.h"

/* Whether TLS has been reloaded since the handshake of C, and its authorities or revocation lists refuse the client's
 * certificate. Dates are ignored, so a wrong clock revokes nothing. */
bool conn_certificate_is_revoked(const struct conn *c, struct tls_context *tls);

#endif
