# A CockroachDB that makes its certificates and then cannot start. The test adds ca.crt.
ARG BASE
FROM ${BASE}
COPY cockroach.sh /cockroach/cockroach
COPY ca.crt /cockroach/
