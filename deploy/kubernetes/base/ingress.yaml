# For the NGINX Ingress Controller of nginx.org (kubernetes/ingress-nginx is no longer maintained). It does not change
# the request target, which is important because '//', '%2F' and '..' are parts of keys. Clients can only reach the
# paths below, not /metrics or /health. With TLS, the controller redirects HTTP to HTTPS. deploy/nginx/nginx.conf.in has
# the reasons of each setting.
#
# Enable snippets in the controller (-enable-snippets). Without them, NGINX would send writes twice after a lost answer,
# and '//' would become '/'.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: armazem
  annotations:
    nginx.org/lb-method: least_conn
    # Only the readiness probe takes an API out, never a request that has failed.
    nginx.org/max-fails: "0"
    nginx.org/keepalive: "64"
    nginx.org/proxy-connect-timeout: 1s
    # scripts/cluster/value_limits.py gives these three for a --value-max of 8 MiB, as with an API's 512 MiB.
    nginx.org/proxy-read-timeout: 88s
    nginx.org/proxy-send-timeout: 88s
    nginx.org/client-max-body-size: 58m
    nginx.org/server-snippets: |
      merge_slashes off;
      client_header_buffer_size 4k;
      large_client_header_buffers 4 16k;
      client_header_timeout 10s;
      client_body_timeout 10s;
    nginx.org/location-snippets: |
      # A write is sent once. Only the client knows whether it can be repeated.
      proxy_next_upstream off;
      proxy_set_header X-Request-Id $request_id;
spec:
  ingressClassName: nginx
  tls:
    - {hosts: [armazem.example], secretName: armazem-tls}
  rules:
    - host: armazem.example
      http:
        paths:
          - path: /store
            pathType: Prefix
            backend: &api
              service: {name: armazem-api, port: {name: http}}
          - path: /operations
            pathType: Prefix
            backend: *api
          - path: /batch
            pathType: Exact
            backend: *api
          - path: /queues
            pathType: Prefix
            backend: *api
          - path: /watch
            pathType: Exact
            backend: *api
          - path: /access
            pathType: Exact
            backend: *api
