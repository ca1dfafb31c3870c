# An example of /etc/loggia/loggia.yaml. "loggia init" writes one for this machine.
# All keys: /usr/share/doc/loggia/docs/reference/configuration.md
data: /var/lib/loggia
region: west
listen: 0.0.0.0:7443
advertise: 192.0.2.10:7443 # where other nodes reach this one
hosts: [gallery.example.org] # more names for the node's certificate
gossip: # TCP and UDP
  listen: 0.0.0.0:7946
  advertise: 192.0.2.10:7946
# The first node needs no cluster section: "loggia init" lets it create the cluster once. The others set:
# cluster:
#   join: [192.0.2.10:7443]
#   token_file: /etc/loggia/join.token
# Encryption sets need Vault, or a key file outside the data directory. Create one with: openssl rand -base64 32
# encryption:
#   key_file: /etc/loggia/encryption.key
stores:
  - name: main
    kind: filesystem
    path: /var/lib/loggia-store
  # - name: bucket
  #   kind: s3
  #   s3: {endpoint: https://s3.example.org, bucket: images, credentials_file: /etc/loggia/s3.credentials}
