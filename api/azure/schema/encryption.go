package schema

// DiskEncryptionSet is the kind of encryption sets.
const DiskEncryptionSet Kind = "diskEncryptionSet"

func encryptionSetFields() []field {
	identity := members("identity", txt("type").upTo(64), opaque("userAssignedIdentities")).kept().echoed()
	return resource([]field{identity},
		txt("provisioningState").shown(),
		members("activeKey",
			txt("keyUrl").needed().kept().upTo(512).but("never fetched; names a key of each region's provider"),
			members("sourceVault", txt("id").upTo(2048)).echoed()).needed().kept(),
		oneOf("encryptionType", "EncryptionAtRestWithCustomerKey").or("EncryptionAtRestWithCustomerKey").
			but("double encryption and confidential VM keys are rejected"),
		boolean("rotationToLatestKeyVersionEnabled"),
		day("lastKeyRotationTimestamp").shown(),
		txt("federatedClientId").upTo(64).echoed(),
		opaque("dataKeys").shown().but("added by Loggia: the state of the key in each region"),
	)
}

func targetEncryption() field {
	set := txt("diskEncryptionSetId").fixed().upTo(2048)
	confidential := opaque("securityProfile").but("rejected: there are no confidential VMs")
	return members("encryption",
		members("osDiskImage", set, confidential).fixed(),
		elements("dataDiskImages", "lun", 64, set, confidential.from("2026-03-03"), integer("lun", 0, 63).fixed().needed()).kept(),
	).fixed().from("2019-12-01")
}
