# Publishes the artifact of a build. See ../../packer.md.

variable "image" {
  type = string
}

variable "version" {
  type = string
}

# This builder only copies a disk image. Replace it with your own.
source "file" "debian" {
  source = var.image
  target = "output/debian.img"
}

build {
  sources = ["source.file.debian"]

  # With a builder that boots the image, trim it last, so that deleted files are not uploaded:
  # provisioner "shell" {
  #   inline = ["sync", "sudo fstrim --all"]
  # }

  post-processor "shell-local" {
    environment_vars = ["VERSION=${var.version}"]
    inline           = ["loggia publish output/debian.img \"builds/debian/$VERSION\" --regions west,east"]
  }
}
