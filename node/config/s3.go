package config

import "loggia/blobstore/s3"

// Options converts the configuration into the options of s3.Open.
func (c S3) Options() s3.Options {
	return s3.Options{
		Endpoint:   c.Endpoint,
		Bucket:     c.Bucket,
		Prefix:     c.Prefix,
		Region:     c.Region,
		PathStyle:  s3.PathStyle(c.Style),
		CAFile:     c.CAFile,
		Insecure:   c.Insecure,
		Quota:      int64(c.Quota),
		Encryption: s3.Encryption{Kind: s3.SSE(c.SSE), KMSKeyID: c.SSEKMSKeyID},
		Credentials: s3.Credentials{
			AccessKey:            c.AccessKey,
			SecretKey:            c.SecretKey,
			AccessKeyEnv:         c.AccessKeyEnv,
			SecretKeyEnv:         c.SecretKeyEnv,
			TokenEnv:             c.SessionTokenEnv,
			File:                 c.CredentialsFile,
			Profile:              c.Profile,
			WebIdentityTokenFile: c.WebIdentityTokenFile,
			RoleARN:              c.RoleARN,
			STSEndpoint:          c.STSEndpoint,
			InstanceRoleEndpoint: c.InstanceRoleEndpoint,
		},
	}
}

func (c S3) validateEncryption(field string, bad func(string, string, ...any)) {
	if err := c.Options().Encryption.Validate(); err != nil {
		bad(field, "%v", err)
	}
}

// defaultReserve is 1 GiB, or 10% of a quota that is too small for that.
func (s *Store) defaultReserve() Bytes {
	if s.Kind == "s3" && s.S3.Quota > 0 {
		return max(1, min(1<<30, s.S3.Quota/10))
	}
	return 1 << 30
}
