<?php
// From `roost setup --webmail`: finds the address of another host for nginx. nginx itself would resolve the name only when it
// starts, and refuse to start if a lost host had left DNS. Connecting a UDP socket sends nothing.

if ($socket = @stream_socket_client("udp://{$_SERVER['ROOST_PEER']}")) {
    header('Address: ' . stream_socket_get_name($socket, true));
} else {
    http_response_code(403);
}
